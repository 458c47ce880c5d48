package check

import (
	"math"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// seriesSet goes through series in memory.
type seriesSet struct{ rest []promql.Series }

func (s *seriesSet) Next() bool {
	if len(s.rest) > 0 {
		s.rest = s.rest[1:]
	}
	return len(s.rest) > 0
}
func (s *seriesSet) At() storage.Series              { return promql.NewStorageSeries(s.rest[0]) }
func (*seriesSet) Err() error                        { return nil }
func (*seriesSet) Warnings() annotations.Annotations { return nil }

// history is what Prometheus remembers.
type history []promql.Series

// Querier returns all series that match, whatever the time.
func (h history) Querier(int64, int64) (storage.Querier, error) {
	return &storage.MockQuerier{SelectMockFunction: func(_ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
		set := &seriesSet{rest: make([]promql.Series, 1)} // Next is called first
		for _, series := range h {
			if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(series.Metric.Get(m.Name)) }) {
				set.rest = append(set.rest, series)
			}
		}
		return set
	}}, nil
}

const minute = int64(time.Minute / time.Millisecond)

// node is the "up" of a node, minute by minute. Without an end it is asked until
// now, which is minute 120; otherwise discovery drops it after that minute.
func node(region, instance string, up float64, last int64) promql.Series {
	series := promql.Series{Metric: labels.FromStrings("__name__", "up", "job", "likewise", "region", region, "instance", instance)}
	for at := range last + 1 {
		series.Floats = append(series.Floats, promql.FPoint{T: at * minute, F: up})
	}
	if last < 120 {
		series.Floats = append(series.Floats, promql.FPoint{T: (last + 1) * minute, F: math.Float64frombits(value.StaleNaN)})
	}
	return series
}

// firing evaluates an alert of ../alerts at minute 120, and returns its regions.
func firing(t *testing.T, alert string, h history) []string {
	t.Helper()
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 10_000, Timeout: time.Minute})
	defer func() { require.NoError(t, engine.Close()) }()
	query, err := engine.NewInstantQuery(t.Context(), h, nil, expression(t, alert), time.UnixMilli(120*minute))
	require.NoError(t, err)
	defer query.Close()
	found, err := query.Exec(t.Context()).Vector()
	require.NoError(t, err)
	regions := make([]string, 0, len(found))
	for _, sample := range found {
		regions = append(regions, sample.Metric.Get("region"))
	}
	slices.Sort(regions)
	return regions
}

// expression is that of an alert.
func expression(t *testing.T, alert string) string {
	t.Helper()
	text, err := os.ReadFile("../alerts/likewise.yaml")
	require.NoError(t, err)
	var file rulefmt.RuleGroups
	require.NoError(t, yaml.Unmarshal(text, &file))
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			if rule.Alert == alert {
				return rule.Expr
			}
		}
	}
	require.Fail(t, "there is no such alert", alert)
	return ""
}

func TestALostRegionIsNoticed(t *testing.T) {
	t.Parallel()
	well := []promql.Series{node("eu", "eu-1", 1, 120), node("eu", "eu-2", 1, 120)}
	for name, c := range map[string]struct {
		others history
		down   []string
	}{
		"all answer":                             {history{node("us", "us-1", 1, 120)}, []string{}},
		"none answers":                           {history{node("us", "us-1", 0, 120), node("us", "us-2", 0, 120)}, []string{"us"}},
		"one answers":                            {history{node("us", "us-1", 0, 120), node("us", "us-2", 1, 120)}, []string{}},
		"discovery drops them":                   {history{node("us", "us-1", 1, 118), node("us", "us-2", 1, 118)}, []string{"us"}},
		"one is dropped, one does not answer":    {history{node("us", "us-1", 1, 118), node("us", "us-2", 0, 120)}, []string{"us"}},
		"a pod comes back under another name":    {history{node("us", "us-1", 1, 60), node("us", "us-3", 1, 120)}, []string{}},
		"both regions, one dropped and one down": {history{node("us", "us-1", 1, 60), node("ap", "ap-1", 0, 120)}, []string{"ap", "us"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := slices.Concat(well, c.others)
			require.Equal(t, c.down, firing(t, "LikewiseRegionDown", h))
			require.Empty(t, firing(t, "LikewiseNoTargets", h))
		})
	}
}

func TestItIsNoticedWhenNobodyIsAsked(t *testing.T) {
	t.Parallel()
	require.Len(t, firing(t, "LikewiseNoTargets", nil), 1)
	require.Len(t, firing(t, "LikewiseNoTargets", history{node("", "1", 1, 120)}), 1, "nodes without a region are in no alert's words")
}
