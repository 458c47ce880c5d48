package demo

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestResultKeepsJSONNames(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal(result{Freshness: map[string]freshness{"eu": {120, 340}, "us": {SameRegion: 120}}})
	require.NoError(t, err)
	for name := range strings.FieldsSeq(`database regions nodes acknowledged changed unchanged failed unknown forwarded set_p50_ms
		set_p99_ms counts_p99_ms videos_checked drift lost blind_counter_off_by read_then_write_off_by counts_sources`) {
		require.Contains(t, string(text), `"`+name+`":`)
	}
	require.Contains(t, string(text), `"freshness_p99_ms":{"eu":{"same_region":120,"other_regions":340},"us":{"same_region":120}}`)
}

func TestResultFailsOnDriftOrLostReaction(t *testing.T) {
	t.Parallel()
	require.NoError(t, result{BlindOffBy: 5, Unknown: 1}.err())
	require.Error(t, result{Drift: 1}.err())
	require.Error(t, result{Lost: 1}.err())
}

func TestResultAsText(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	r := result{
		Database: "PostgreSQL 15.18", Acknowledged: 1234567, BlindOffBy: 4711, Lost: 1, Details: []string{"video cat is wrong"},
		Freshness: map[string]freshness{"ap": {SameRegion: 77, OtherRegions: 345}}, Sources: map[string]sources{"ap": {Follower: 98765}},
	}
	require.NoError(t, r.writeText(&out))
	for _, text := range []string{"1,234,567", "4,711", "PostgreSQL 15.18", "WRONG: video cat is wrong", "77 ms", "345 ms", "98,765"} {
		require.Contains(t, out.String(), text)
	}
}

func TestStatusLineNamesHotVideo(t *testing.T) {
	t.Parallel()
	var line statusLine
	line.hotVideo.Rows.Likes = 1200
	require.Contains(t, line.String(), `video "hot": 1,200 likes`)
}

func TestSumSamplesSelectsByNameAndLabel(t *testing.T) {
	t.Parallel()
	sum := sumSamples(`# HELP likewise_regions_forwarded_total Calls sent to another node.
# TYPE likewise_regions_forwarded_total counter
likewise_regions_forwarded_total{call="get",outcome="served"} 40
likewise_regions_forwarded_total{call="set",outcome="served"} 1.002e+03
likewise_regions_forwarded_total{call="set",outcome="unknown"} 9
likewise_regions_forwarded_total_other{outcome="served"} 5
`, forwardedMetric, `outcome="served"`)
	require.InDelta(t, 1042, sum, 0)
}
