//go:build environments

package bench

import (
	"bytes"
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/testcluster"
	"likewise/regions/auth"
	"likewise/storage"
	"likewise/storage/storagetest"
)

func TestWorkloads(t *testing.T) {
	t.Parallel()
	binary := testcluster.Binary(t)
	server := startServer(t)
	short := Config{
		Executable: binary, Mint: mint, Postgres: postgres.Options{URL: server.URL("postgres")},
		WarmUp: 100 * time.Millisecond, Duration: 500 * time.Millisecond, Clients: 8, Users: 400, PoolSizes: []int{4},
	}
	for workload, config := range map[Workload]func(*Config){
		Commit:   func(c *Config) { c.Videos, c.Runs = 50, 2 },
		Hot:      func(c *Config) { c.Regions = []string{"eu", "us", "ap"} },
		Naive:    func(c *Config) { c.PoolSizes = []int{2, 4} },
		Reads:    func(c *Config) { c.Videos = 10 },
		Echo:     func(*Config) {},
		Cold:     func(c *Config) { c.Clients = 1 },
		Mixed:    func(c *Config) { c.Videos = 200 },
		Overload: func(c *Config) { c.Clients, c.Slow = 400, 20*time.Millisecond },
		Grow:     func(c *Config) { c.Sizes, c.Distinct = []int{10, 300}, 2000 },
	} {
		t.Run(string(workload), func(t *testing.T) {
			cfg := short
			cfg.Workload = workload
			config(&cfg)
			result := measureOnce(t, cfg)
			require.Equal(t, workload, result.Benchmark)
			require.Contains(t, result.Database, "PostgreSQL")
			require.False(t, result.Fsync, "the server of the tests does not wait for the disk")
			require.Zero(t, result.Drift, result.Details)
			require.Zero(t, result.Lost, result.Details)
			requireRatios(t, result)
			require.NoError(t, result.Print(t.Output()))
		})
	}
}

func TestCountsThatWereTamperedWithAreNoticed(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	r := &run{stage: &stage{cfg: Config{Workload: Commit, Progress: t.Output()}.withDefaults(), server: server}}
	t.Cleanup(func() { require.NoError(t, r.end(context.WithoutCancel(t.Context()))) })
	var err error
	r.url, err = r.database(t.Context(), "tampered")
	require.NoError(t, err)
	store, stop, err := r.openStore(t.Context())
	require.NoError(t, err)
	for i := range 3 {
		_, err := store.Set(t.Context(), storage.Set{Slot: storage.Slot(i), Video: "cat", User: storage.UserID(strconv.Itoa(i)), Desired: storage.Like})
		require.NoError(t, err)
	}
	require.NoError(t, stop())

	check := func(want expected) (result Result) {
		require.NoError(t, r.checkStored(t.Context(), r.url, &result, want))
		return result
	}
	require.True(t, check(expected{changes: 3, likes: 3}).Right())
	require.EqualValues(t, 2, check(expected{changes: 4, likes: 4}).Lost, "a change and a like")
	require.Positive(t, check(expected{changes: 2, likes: 2}).Lost, "nobody asked for one")
	require.True(t, check(expected{changes: 2, likes: 2, unknown: 1}).Right(), "somebody did, and was not answered")

	storagetest.Exec(t, storagetest.Conn(t, r.url), "UPDATE counter_shards SET likes = likes + 5")
	result := check(expected{changes: 3, likes: 3})
	require.EqualValues(t, 5, result.Drift)
	require.NotEmpty(t, result.Details)
	storagetest.Exec(t, storagetest.Conn(t, r.url), "DELETE FROM changes WHERE slot = 1")
	require.EqualValues(t, 1, check(expected{changes: 3, likes: 3}).Lost)
}

// requireRatios checks that a result has its workload's ratios. Their values depend on the machine's speed.
func requireRatios(t *testing.T, result Result) {
	t.Helper()
	for _, name := range map[Workload][]string{
		Hot:      {"hot_to_blind", "hot_to_single-row", "hot_to_sharded"},
		Reads:    {"reads_to_echo"},
		Cold:     {"set_to_by_hand"},
		Overload: {"goodput_to_peak"},
		Grow:     {"read_at_300_to_10", "set_at_300_to_10", "heap_at_2000_videos_to_200"},
	}[result.Benchmark] {
		require.Contains(t, result.Ratios, name)
	}
}

func mint(user string, ttl time.Duration) (string, error) {
	return auth.IssueToken([]byte(devSecret), auth.Claims{Subject: user}, ttl)
}

// devSecret is what "likewise serve --dev-secret" goes by, and "bench-node".
const devSecret = "likewise-development-secret-known-to-everybody"

func startServer(t *testing.T) *postgres.Server {
	t.Helper()
	o := postgres.FromEnvironment()
	o.Durability = postgres.Volatile
	server, err := postgres.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close(context.WithoutCancel(t.Context()))) })
	return server
}

func measureOnce(t *testing.T, cfg Config) Result {
	t.Helper()
	var progress bytes.Buffer
	cfg.Progress = &progress
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	result, err := Run(ctx, cfg)
	require.NoError(t, err, progress.String())
	return result
}
