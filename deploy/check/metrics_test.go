package check

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	promql "github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

// metric is a metric as a source file declares it.
type metric struct {
	histogram bool
	labels    []string
	words     map[string]bool // all literals of its package: a label's constant values are among them
}

// declared reads the metrics that the service's sources declare, by name.
func declared(t *testing.T) map[string]metric {
	t.Helper()
	found, words := map[string]metric{}, map[string]map[string]bool{}
	const procedures = "proto/likewise/v1/likewisev1connect" // regions uses its constants as label values
	for _, dir := range []string{"cmd", "regions", "routing", "storage", procedures} {
		err := filepath.WalkDir(filepath.Join("../..", dir), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			folder := strings.NewReplacer(procedures, "regions", "sqldb", "groupcommit").Replace(filepath.Dir(path)) // sqldb names the classes of failures
			if words[folder] == nil {
				words[folder] = map[string]bool{}
			}
			ast.Inspect(file, func(node ast.Node) bool {
				switch node := node.(type) {
				case *ast.CallExpr:
					declare(t, node, words[folder], found)
				case *ast.BasicLit:
					if word, ok := text(node); ok {
						words[folder][word] = true
					}
				}
				return true
			})
			return nil
		})
		require.NoError(t, err)
	}
	require.Contains(t, found, "likewise_regions_calls_total")
	require.Equal(t, []string{"procedure", "code"}, found["likewise_regions_calls_total"].labels)
	return found
}

// declare notes NewCounterVec(prometheus.CounterOpts{Name: "…"}, []string{"…"}) and
// the like, whoever makes them.
func declare(t *testing.T, call *ast.CallExpr, words map[string]bool, found map[string]metric) {
	t.Helper()
	constructor, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) == 0 {
		return
	}
	options, ok := call.Args[0].(*ast.CompositeLit)
	if !ok || !isOptions(options.Type) {
		return
	}
	for _, element := range options.Elts {
		field, ok := element.(*ast.KeyValueExpr)
		if !ok || !isIdent(field.Key, "Name") {
			continue
		}
		name, ok := text(field.Value)
		require.True(t, ok, "a metric's name is not a literal")
		m := metric{histogram: strings.HasPrefix(constructor.Sel.Name, "NewHistogram"), words: words}
		if strings.HasSuffix(constructor.Sel.Name, "Vec") {
			names, ok := call.Args[1].(*ast.CompositeLit)
			require.True(t, ok, "the labels of %s are not a literal", name)
			for _, label := range names.Elts {
				literal, ok := text(label)
				require.True(t, ok, "a label of %s is not a literal", name)
				m.labels = append(m.labels, literal)
			}
		}
		found[name] = m
	}
}

// isOptions reports whether a type is prometheus.CounterOpts or the like.
func isOptions(x ast.Expr) bool {
	of, ok := x.(*ast.SelectorExpr)
	return ok && isIdent(of.X, "prometheus") && strings.HasSuffix(of.Sel.Name, "Opts")
}

func isIdent(x ast.Expr, name string) bool {
	ident, ok := x.(*ast.Ident)
	return ok && ident.Name == name
}

func text(x ast.Expr) (string, bool) {
	literal, ok := x.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	value, err := strconv.Unquote(literal.Value)
	return value, err == nil
}

// added are labels that Prometheus itself adds, and the one of a histogram.
var added = []string{"region", "instance", "job"}

// requireKnown wants every metric and label of an expression to exist.
func requireKnown(t *testing.T, where, expr string, metrics map[string]metric) {
	t.Helper()
	// What Grafana puts in when it asks.
	expr = strings.NewReplacer("$__rate_interval", "1m", "$__range", "30m", "$region", "eu").Replace(expr)
	parsed, err := promql.NewParser(promql.Options{}).ParseExpr(expr)
	require.NoError(t, err, "%s: %s", where, expr)
	var known []string // labels of what is selected
	promql.Inspect(parsed, func(node promql.Node, _ []promql.Node) error {
		selector, ok := node.(*promql.VectorSelector)
		if !ok {
			return nil
		}
		m, exists := lookUp(selector.Name, metrics)
		require.True(t, exists, "%s: there is no metric %s", where, selector.Name)
		known = append(known, m.labels...)
		for _, matcher := range selector.LabelMatchers {
			if matcher.Name != model.MetricNameLabel {
				require.Contains(t, slices.Concat(m.labels, added), matcher.Name, "%s: %s has no such label", where, selector.Name)
			}
			require.Empty(t, m.unspelled(matcher), "%s: %s of %s never has such a value", where, matcher.Name, selector.Name)
		}
		return nil
	})
	promql.Inspect(parsed, func(node promql.Node, _ []promql.Node) error {
		if by, ok := node.(*promql.AggregateExpr); ok {
			for _, label := range by.Grouping {
				require.Contains(t, slices.Concat(known, added), label, "%s: grouped by a label that nothing has", where)
			}
		}
		return nil
	})
}

// codes are the values of the label code that no source of this project spells:
// those of Connect.
var codes = []string{
	"canceled", "unknown", "invalid_argument", "deadline_exceeded", "not_found", "already_exists", "permission_denied",
	"resource_exhausted", "failed_precondition", "aborted", "out_of_range", "unimplemented", "internal", "unavailable",
	"data_loss", "unauthenticated",
}

// unspelled returns the values that a matcher names and no source does. A matcher of
// what Prometheus adds, and one of all values, names none.
func (m metric) unspelled(matcher *labels.Matcher) []string {
	if !slices.Contains(m.labels, matcher.Name) || matcher.Name == "le" {
		return nil
	}
	values := []string{matcher.Value}
	if matcher.Type == labels.MatchRegexp || matcher.Type == labels.MatchNotRegexp {
		values = strings.Split(matcher.Value, "|")
	}
	return slices.DeleteFunc(values, func(value string) bool {
		return m.words[value] || matcher.Name == "code" && slices.Contains(codes, value)
	})
}

func lookUp(name string, metrics map[string]metric) (metric, bool) {
	if name == "up" { // Prometheus's own
		return metric{}, true
	}
	if m, ok := metrics[name]; ok && !m.histogram {
		return m, true
	}
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		if base, ok := strings.CutSuffix(name, suffix); ok && metrics[base].histogram {
			m := metrics[base]
			m.labels = append(slices.Clone(m.labels), "le")
			return m, true
		}
	}
	return metric{}, false
}

func TestAlertsAskForMetricsThatExist(t *testing.T) {
	t.Parallel()
	metrics := declared(t)
	files, err := filepath.Glob("../alerts/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		groups, errs := rulefmt.ParseFile(file, false, model.UTF8Validation, promql.NewParser(promql.Options{}), promslog.NewNopLogger())
		require.Empty(t, errs)
		for _, group := range groups.Groups {
			for _, rule := range group.Rules {
				requireKnown(t, rule.Alert, rule.Expr, metrics)
				require.Contains(t, []string{"warning", "critical"}, rule.Labels["severity"], rule.Alert)
				require.NotEmpty(t, rule.Annotations["summary"], rule.Alert)
				require.NotEmpty(t, rule.Annotations["description"], rule.Alert)
				for _, sentence := range rule.Annotations {
					requireNamesExist(t, rule.Alert, sentence, metrics)
				}
			}
		}
	}
}

// requireNamesExist wants the metrics that a sentence names.
func requireNamesExist(t *testing.T, where, sentence string, metrics map[string]metric) {
	t.Helper()
	for word := range strings.FieldsSeq(sentence) {
		if word = strings.Trim(word, ".,;:"); strings.HasPrefix(word, "likewise_") {
			require.Contains(t, metrics, word, where)
		}
	}
}

func TestDashboardsAskForMetricsThatExist(t *testing.T) {
	t.Parallel()
	metrics := declared(t)
	files, err := filepath.Glob("../dashboards/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		var dashboard struct {
			UID    string
			Panels []struct {
				ID          int
				Type, Title string
				Description string
				GridPos     struct{ X, Y, W, H int }
				Targets     []struct{ Expr, LegendFormat string }
			}
		}
		require.NoError(t, json.Unmarshal(raw, &dashboard))
		ids := map[int]bool{}
		for _, panel := range dashboard.Panels {
			require.False(t, ids[panel.ID], "two panels have the id %d", panel.ID)
			ids[panel.ID] = true
			require.LessOrEqual(t, panel.GridPos.X+panel.GridPos.W, 24, panel.Title)
			if panel.Type == "row" {
				continue
			}
			require.NotEmpty(t, panel.Description, panel.Title)
			require.NotEmpty(t, panel.Targets, panel.Title)
			requireNamesExist(t, panel.Title, panel.Description, metrics)
			for _, target := range panel.Targets {
				requireKnown(t, panel.Title, target.Expr, metrics)
			}
		}
	}
}

// The check itself must be able to fail.
func TestAWrongMetricIsNoticed(t *testing.T) {
	t.Parallel()
	metrics := declared(t)
	for _, name := range []string{"likewise_regions_calls", "likewise_regions_call_seconds", "likewise_regions_calls_total_bucket"} {
		_, ok := lookUp(name, metrics)
		require.False(t, ok, name)
	}
	_, ok := lookUp("likewise_regions_call_seconds_bucket", metrics)
	require.True(t, ok)

	for _, c := range []struct {
		metric, label string
		kind          labels.MatchType
		value         string
		unspelled     []string
	}{
		{"likewise_regions_calls_total", "code", labels.MatchRegexp, "unavailable|ok|resource_exhaust", []string{"resource_exhaust"}},
		{"likewise_storage_attempt_failures_total", "class", labels.MatchEqual, "outage", []string{}},
		{"likewise_storage_attempt_failures_total", "class", labels.MatchEqual, "outages", []string{"outages"}},
		{"likewise_storage_attempt_failures_total", "class", labels.MatchNotEqual, "resource_exhausted", []string{"resource_exhausted"}},
		{"likewise_storage_follower_state", "state", labels.MatchRegexp, "down|gone", []string{"gone"}},
	} {
		matcher := labels.MustNewMatcher(c.kind, c.label, c.value)
		require.Equal(t, c.unspelled, metrics[c.metric].unspelled(matcher), c)
	}
}
