//go:build environments

package bench

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/testcluster"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

func TestWorkloads(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "the benchmarks run only on PostgreSQL")
	for args, wantRatios := range map[string][]string{
		"commit --videos 50 --runs 2":                  nil,
		"hot --users 40 --pool-sizes 1,2":              {"hot_to_blind", "hot_to_sharded", "hot_to_single-row"},
		"reads --videos 3":                             {"reads_to_echo", "reads_to_echo_cpu"},
		"mixed --users 40 --videos 20 --regions eu,us": nil,
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), testcluster.Binary(t), strings.Fields("bench "+args+" --clients 4 --warm-up 50ms --duration 300ms --json")...)
			cmd.Env, cmd.Stderr = append(os.Environ(), "LIKEWISE_POSTGRES_URL="+storagetest.EmptyURL(t)), t.Output()
			output, err := cmd.Output()
			require.NoError(t, err, string(output))

			var got result
			require.NoError(t, json.Unmarshal(output, &got))
			require.Equal(t, strings.Fields(args)[0], got.Benchmark)
			require.Contains(t, got.Database, "PostgreSQL")
			require.False(t, got.Fsync, "the tests' server does not wait for the disk")
			require.Positive(t, got.Acknowledged)
			require.Zero(t, got.findings)
			require.Equal(t, wantRatios, slices.Sorted(maps.Keys(got.Ratios)))
			require.NoError(t, got.print(t.Output()))
		})
	}
}

func TestCheckDatabaseDetectsWrongCounts(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "the benchmarks run only on PostgreSQL")
	r := &run{benchmark: &benchmark{std: cli.Streams{Err: t.Output()}}, databaseURL: storagetest.EmptyURL(t)}
	t.Cleanup(func() { require.NoError(t, cleanUp(t.Context(), r.cleanups...)) })
	store, err := r.startStore(t.Context())
	require.NoError(t, err)
	for i := range 3 {
		require.NoError(t, like(t.Context(), store, "cat", strconv.Itoa(i)))
	}
	conn := storagetest.Conn(t, r.databaseURL)
	for _, step := range []struct {
		name, damage string
		want         expected
		drift, lost  int64
	}{
		{"correct counts", "", expected{changes: 3, likes: 3}, 0, 0},
		{"a write and its like are missing", "", expected{changes: 4, likes: 4}, 0, 2},
		{"a write and its like are extra", "", expected{changes: 2, likes: 2}, 0, 2},
		{"a write with unknown outcome committed", "", expected{changes: 2, likes: 2, unknown: 1}, 0, 0},
		{"a count is wrong", "UPDATE counter_shards SET likes = likes + 5", expected{changes: 3, likes: 3}, 5, 0},
		{"a log entry is missing too", "DELETE FROM changes WHERE user_id = '1'", expected{changes: 3, likes: 3}, 6, 1},
	} {
		if step.damage != "" {
			storagetest.Exec(t, conn, step.damage)
		}
		r.result = result{}
		require.NoError(t, r.checkDatabase(t.Context(), step.want))
		require.Equal(t, step.drift, r.result.Drift, step.name)
		require.Equal(t, step.lost, r.result.Lost, step.name)
		require.Equal(t, step.drift+step.lost > 0, r.result.countsError() != nil, step.name)
	}
}

func TestSummarizeKeepsFindingsOfAllRuns(t *testing.T) {
	t.Parallel()
	newResult := func(perSecond, toBlind float64, found findings) result {
		return result{measurement: measurement{ChangesPerSecond: perSecond}, Ratios: map[string]float64{"hot_to_blind": toBlind}, findings: found}
	}
	summary := summarize([]result{
		newResult(30, 2, findings{Drift: 1, Details: []string{"first run"}}),
		newResult(10, 1, findings{Lost: 2}),
		newResult(20, 5, findings{}),
	})
	require.Equal(t, measurement{ChangesPerSecond: 20}, summary.measurement)
	require.Equal(t, map[string]float64{"hot_to_blind": 2}, summary.Ratios)
	require.Equal(t, spread{Median: 20, Min: 10, Max: 30}, summary.Spread["per_second"])
	require.Equal(t, findings{Drift: 1, Lost: 2, Details: []string{"first run"}}, summary.findings)
}

func TestWritersExpectLatestReactionOfEachUser(t *testing.T) {
	t.Parallel()
	clients := newWriters(make([]user, 5), 2)
	clients[0].sent = 2 // two users like
	clients[1].sent = 4 // three users like, and then the first user dislikes
	clients[1].unknown = 1
	require.Equal(t, expected{changes: 5, likes: 4, dislikes: 1, unknown: 1}, clients.expected())
}
