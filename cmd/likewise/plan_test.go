package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/plan"
)

// R35.
func TestPlanPrintsThePlanningFigures(t *testing.T) {
	t.Parallel()
	status, stdout, stderr := invoke(t, "plan")
	require.Equal(t, statusOK, status, stderr)
	for _, says := range []string{"46,296", "185,185", "9,259 changes/s", "asia-northeast1", "after year 5", "Set p95 < 100 ms in every region: no"} {
		require.Contains(t, stdout, says)
	}
	require.NotContains(t, stdout, "How each figure was computed")

	status, stdout, _ = invoke(t, "plan", "--explain")
	require.Equal(t, statusOK, status)
	require.Contains(t, stdout, "writes, peak = 46,296/s\n    5,787/s × 8\n")
}

// The flags say what the arithmetic defaults to.
func TestPlanDefaultsAreThePlanningFigures(t *testing.T) {
	t.Parallel()
	line, err := newCommandLine(t.Context(), streams{})
	require.NoError(t, err)
	require.NoError(t, line.parse([]string{"plan"}))
	in, err := line.grammar.Plan.inputs()
	require.NoError(t, err)
	require.Equal(t, plan.Defaults(), in)

	require.NoError(t, line.parse([]string{"serve", "--region", "eu", "--database-url", "postgres://localhost/y", "--dev-secret"}))
	serve := line.grammar.Serve
	require.Equal(t, serve.CommitBatch, in.BatchLimit)
	require.Equal(t, serve.CountsVideos, in.CachedVideos)
	require.Equal(t, serve.CountsRefresh, in.CountsRefresh)
	require.Equal(t, serve.MaxClockOffset, in.ClockOffset)
	require.Equal(t, serve.IdempotencyLifetime, in.KeysKept)
}

// R36.
func TestPlanOfOtherRegionsAsJSON(t *testing.T) {
	t.Parallel()
	status, stdout, stderr := invoke(t, "plan", "--json", "--survive", "zone", "--regions", "eu=0.5,us-east=0.3,me=0.2", "--rtt", "us-east-eu=70ms,80ms")
	require.Equal(t, statusOK, status, stderr)
	var made plan.Plan
	require.NoError(t, json.Unmarshal([]byte(stdout), &made))
	require.True(t, made.HoldsSet)
	require.InDelta(t, made.Writes.Peak/2, made.Regions[0].Arriving, 1e-6)
	require.NotEmpty(t, made.Steps)
}

func TestPlanTakesWhatWasMeasured(t *testing.T) {
	t.Parallel()
	commit, reads := filepath.Join(t.TempDir(), "commit.json"), filepath.Join(t.TempDir(), "reads.json")
	require.NoError(t, os.WriteFile(commit, []byte(`{"benchmark": "commit", "database": "PostgreSQL 15.20", "fsync": true, "changes_per_second": 60000, "cpus": 2, "drift": 0}`), 0o600))
	require.NoError(t, os.WriteFile(reads, []byte(`{"benchmark": "reads", "database": "PostgreSQL 15.20", "fsync": true, "reads_per_second": 20000, "cpus": 2, "drift": 0}`), 0o600))
	status, stdout, stderr := invoke(t, "plan", "--db", "postgres", "--regions", "eu", "--measured", commit+","+reads, "--explain")
	require.Equal(t, statusOK, status, stderr)
	require.Contains(t, stdout, "46,296/s / 30,000/s a core / 50 % busy; measured: likewise bench commit, PostgreSQL 15.20: 60,000/s on 2 cores")
	require.Contains(t, stdout, "count reads per core of a node = 10,000/s")

	require.NoError(t, os.WriteFile(reads, []byte(`{"benchmark": "reads", "reads_per_second": 20000, "cpus": 2, "drift": 3}`), 0o600))
	status, _, stderr = invoke(t, "plan", "--measured", reads)
	require.Equal(t, statusUsage, status)
	require.Contains(t, stderr, "reads: its counts were wrong by 3")
	requireOneLine(t, stderr)
}

func TestPlanSaysWhatIsWrong(t *testing.T) {
	t.Parallel()
	for says, args := range map[string][]string{
		"--db: want one of postgres, cockroach":                          {"--db", "mysql"},
		"--rtt: the round trip between eu and us is not known":           {"--regions", "eu,us"},
		`--rtt: "eu-xx" does not name two of the regions`:                {"--regions", "eu,us", "--rtt", "80ms,eu-xx=8ms"},
		"--rtt: want round trips such as eu-us=80ms":                     {"--rtt", "5"},
		"--regions: give every region its share":                         {"--regions", "eu=0.5,us", "--rtt", "8ms"},
		"--regions: want a share of all calls such as eu=0.5":            {"--regions", "eu=half"},
		"--regions: the shares of all regions are to make 1":             {"--regions", "eu=0.5,us=0.2", "--rtt", "8ms"},
		`--regions: "eu" is named twice`:                                 {"--regions", "eu,eu", "--rtt", "8ms"},
		"--survive: want zone or region":                                 {"--survive", "planet"},
		"--survive: PostgreSQL has one writer":                           {"--db", "postgres", "--survive", "zone"},
		"--hottest: want 0 to 1, have 2; --years: want 1 to 100, have 0": {"--hottest", "2", "--years", "0"},
		"--peak-factor: want a number":                                   {"--peak-factor", "much"},
		"--video-id-bytes: want 1 to 128, have 0":                        {"--video-id-bytes", "0"},
		"--measured: /nope: no such file":                                {"--measured", "/nope"},
	} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			status, stdout, stderr := invoke(t, append([]string{"plan"}, args...)...)
			require.Equal(t, statusUsage, status)
			require.Empty(t, stdout)
			require.Contains(t, stderr, says)
			requireOneLine(t, stderr)
		})
	}
}
