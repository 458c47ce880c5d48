package bench

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/testcluster"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

func TestResultHasTheFieldsThatScriptsRead(t *testing.T) {
	t.Parallel()

	raw, err := json.Marshal(Result{ChangesPerSecond: 1, Ratios: map[string]float64{"a": 1}})
	require.NoError(t, err)
	fields := make(map[string]any)
	require.NoError(t, json.Unmarshal(raw, &fields))
	for _, name := range []string{
		"benchmark", "database", "fsync", "changes_per_second", "p50_ms", "p99_ms", "acknowledged", "refused", "drift", "lost", "ratios", "seconds",
	} {
		require.Contains(t, fields, name)
	}
	require.NotContains(t, fields, "reads_per_second")
}

func TestResultIsRightOnlyWithoutDriftAndLoss(t *testing.T) {
	t.Parallel()

	require.True(t, Result{Refused: 5}.Right())
	require.False(t, Result{Drift: 1}.Right())
	require.False(t, Result{Lost: 1}.Right())
}

func TestSummaryTakesMediansAndTheFaultsOfAllRuns(t *testing.T) {
	t.Parallel()

	sum := summary([]Result{
		{ChangesPerSecond: 30, P99: 3, Ratios: map[string]float64{"a": 1}, Drift: 1, Details: []string{"first"}},
		{ChangesPerSecond: 10, P99: 1, Ratios: map[string]float64{"a": 5}},
		{ChangesPerSecond: 20, P99: 9, Ratios: map[string]float64{"a": 2}, Lost: 2},
	})
	require.InDelta(t, 20, sum.ChangesPerSecond, 0)
	require.InDelta(t, 9, sum.P99, 0, "it belongs to the run with the median throughput")
	require.InDelta(t, 2, sum.Ratios["a"], 0)
	require.InDelta(t, 30, sum.Spread["changes_per_second"].Max, 0)
	require.EqualValues(t, 1, sum.Drift)
	require.EqualValues(t, 2, sum.Lost)
	require.Equal(t, []string{"first"}, sum.Details)
	require.Equal(t, 3, sum.Runs)
}

func TestEveryCallOfACrowdIsAChange(t *testing.T) {
	t.Parallel()

	c := &crowd{people: &people{tokens: make([]string, 5)}, acted: []int{0, 0}}
	require.Equal(t, 3, c.share(0))
	require.Equal(t, 2, c.share(1))
	c.acted = []int{4, 2} // users 0, 2 and 4 once, 0 again; users 1 and 3 once
	require.Equal(t, expected{changes: 6, likes: 4, dislikes: 1}, c.expected())
	c.unknown.Add(1)
	require.EqualValues(t, 5, c.expected().changes)
}

func TestTimesOfAProcessAreReadBehindItsName(t *testing.T) {
	t.Parallel()

	times, ok := parseTimes("42 (a) b (c) S 7 1 1 0 -1 4194304 1 2 3 4 150 50 20 10 20 0 1 0 1\n")
	require.True(t, ok)
	require.Equal(t, processTimes{parent: 7, own: 2 * time.Second, waited: 300 * time.Millisecond}, times)
	_, ok = parseTimes("42 (a) S 7")
	require.False(t, ok)
}
