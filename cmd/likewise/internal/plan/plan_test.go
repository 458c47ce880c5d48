package plan

import (
	"encoding/json"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

func TestSlotsAreThoseOfTheService(t *testing.T) {
	t.Parallel()
	require.Equal(t, storage.Slots, Slots)
}

// R35: the planning figures, computed by hand.
func TestPlanningFigures(t *testing.T) {
	t.Parallel()
	p, err := Compute(reckoned())
	require.NoError(t, err)

	require.InDelta(t, 5_787.037, p.Writes.Average, 0.001)
	require.InDelta(t, 46_296.296, p.Writes.Peak, 0.001)
	require.InDelta(t, 185_185.185, p.Reads.Peak, 0.001)
	require.InDelta(t, 9_259.259, p.Hottest.Changes, 0.001)
	require.InDelta(t, 36.169, p.Hottest.PerSlot, 0.001)
	require.Equal(t, 256, p.Hottest.Shards, "3,074/s / 5 nodes × 181.68 ms = 112 commits at once")

	require.Equal(t, Cockroach, p.Database)
	require.Equal(t, SurviveRegion, p.Survive)
	us, asia := p.Regions[0], p.Regions[2]
	require.Equal(t, []int{85, 85, 86}, []int{us.Slots, p.Regions[1].Slots, asia.Slots})
	require.Equal(t, []float64{90, 90, 155}, []float64{us.Quorum, p.Regions[1].Quorum, asia.Quorum})
	for _, r := range p.Regions {
		require.InDelta(t, 225, *r.QuorumAfterLoss, 0)
		require.InDelta(t, 180.845, r.Batches.PerSlot, 0.001)
		require.Equal(t, 5, r.Nodes, "(25,680 / 5,000 + 61,728 / 13,900) / 0.5 = 19.2 cores")
		require.False(t, r.Set.Holds)
		require.InDelta(t, 4_500, r.CountAge, 0)
	}
	require.InDelta(t, 180.84, us.Batches.Cycle, 0.001, "2 × 90 + 0.84")
	require.InDelta(t, 32.704, us.Batches.Size, 0.001, "180.845/s × 180.84 ms")
	require.InDelta(t, 310.84, asia.Batches.Cycle, 0.001)
	require.InDelta(t, 56.214, asia.Batches.Size, 0.001)
	require.InDelta(t, 5.530, *us.Batches.SlotPerSecond, 0.001)

	require.Equal(t, 5, p.Storage.Copies)
	last := p.Storage.Years[4]
	require.InDelta(t, 456.5625e9, p.Storage.Tables[0].Rows, 1e3, "hundreds of billions: 250 M a day × 1,826.25")
	require.InDelta(t, 3.5e9, p.Storage.Tables[1].Rows, 1)
	require.InDelta(t, 456.5625e9+3.5e9+0.5e9+3e9, last.Rows, 1e3)
	require.InEpsilon(t, last.Bytes*5, last.Stored, 1e-9)

	require.False(t, p.HoldsSet)
	require.True(t, p.HoldsCounts)
	require.InDelta(t, 5_000, p.Counts.Said, 0)
	require.Nil(t, p.Server.Cores, "nothing was measured on CockroachDB")
}

// R36: p95 of a Set is below 100 ms where regions are 80 ms apart.
func TestZonesEightyMillisecondsApart(t *testing.T) {
	t.Parallel()
	in := inRegions(t, Cockroach, "80ms", "eu", "us", "ap")
	in.Survive = SurviveZone
	p, err := Compute(in)
	require.NoError(t, err)
	require.True(t, p.HoldsSet)
	require.True(t, p.HoldsCounts)
	require.Equal(t, 5, p.Storage.Copies, "3 at home + 2")

	eu := p.Regions[0]
	require.InDelta(t, 4.84, eu.Batches.Cycle, 0.001)
	require.InDelta(t, 2.84, eu.Set.Idle, 0)
	// A Set finds one in flight by 1 − e^(−180.845 × 4.84 ms) = 58.3 %. Of those from eu
	// 171 of 256 are 80 ms away. p95: 5 % of all are later, all of them far, which is
	// 12.84 % of the busy ones there (0.05 / 0.668 / 0.583), who end 80 + 4.84 + 4.84 ms.
	busy := 1 - math.Exp(-eu.Batches.PerSlot*4.84/1000)
	require.InDelta(t, 0.583, busy, 0.001)
	require.InDelta(t, 80+4.84+4.84*(1-0.05/(171.0/256)/busy), eu.Set.P95, 0.1)
	require.InDelta(t, 82.8, eu.Set.P50, 0.1, "50 % − 33.2 % at home are 16.8 %, of the 27.9 % that are idle and far")
}

func TestQuorums(t *testing.T) {
	t.Parallel()
	in := inRegions(t, Cockroach, "100ms", "a", "b", "c", "d", "e")
	in.Survive = SurviveRegion
	in.RTT.Set("a", "b", 10*time.Millisecond)
	in.RTT.Set("a", "c", 20*time.Millisecond)
	in.RTT.Set("a", "d", 30*time.Millisecond)

	require.Equal(t, 20*time.Millisecond, quorum(in, "a"), "one of four other regions has no voter, perhaps the nearest")
	require.Equal(t, 6, copies(in), "2 at home + 4")
	after, ok := quorumAfterLoss(in, "a")
	require.True(t, ok)
	require.Equal(t, 100*time.Millisecond, after)

	in.Regions = in.Regions[:4]
	require.Equal(t, 10*time.Millisecond, quorum(in, "a"), "each of three other regions has a voter")
	require.Equal(t, 5, copies(in))

	in.Survive, in.Quorum = SurviveZone, 3*time.Millisecond
	require.Equal(t, 3*time.Millisecond, quorum(in, "a"))
	_, ok = quorumAfterLoss(in, "a")
	require.False(t, ok)
	require.Equal(t, 6, copies(in), "3 at home + 3")
}

func TestPostgreSQLWritesInItsFirstRegion(t *testing.T) {
	t.Parallel()
	in := inRegions(t, Postgres, "80ms", "eu", "us")
	in.ChangesPerDay, in.Videos = 86.4e6, 1e6
	p, err := Compute(in)
	require.NoError(t, err)
	eu, us := p.Regions[0], p.Regions[1]
	require.Equal(t, 256, eu.Slots)
	require.InDelta(t, 8_000, eu.Committed, 0.001)
	require.InDelta(t, 4_000, us.Forwarded, 0.001)
	require.Nil(t, us.Batches)
	require.InDelta(t, 0.84/0.5, eu.Batches.Cycle, 0.001)
	require.InDelta(t, 80, us.Set.P95-eu.Set.P95, 0.11)
	require.InDelta(t, 300, eu.CountAge, 0, "the primary, and the cache")
	require.InDelta(t, 740, us.CountAge, 0, "400 ms of heartbeat + half of 80 ms + the cache")
	require.InDelta(t, 8_000/42_000.0/0.5, *p.Server.Cores, 0.001)
	require.Equal(t, 2, p.Storage.Copies)
	require.InDelta(t, 1e6, p.Storage.Tables[3].Rows, 0)
}

func TestWarnings(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		change func(*Inputs)
		says   string
	}{
		"batches that do not fit":     {func(in *Inputs) { in.ChangesPerDay *= 20 }, "takes 512 at most"},
		"workers with too many slots": {func(in *Inputs) { in.Workers = 1 }, "--commit-workers 17"},
		"nodes that are too busy":     {func(in *Inputs) { in.Utilisation = 0.9 }, "after the largest region is lost"},
		"counts older than they may":  {func(in *Inputs) { in.CountsMaxAge = 4 * time.Second }, "--counts-max-age is 4,000 ms"},
		"a table that is too large":   {func(in *Inputs) { in.Database = Postgres }, "from year 4 on reactions are more than the 35.2 TB"},
		"what nobody removes":         {func(*Inputs) {}, "no node removes old changes yet"},
		"nothing measured on it":      {func(*Inputs) {}, "no commits were measured on CockroachDB"},
		"the price of survival":       {func(*Inputs) {}, "--survive zone"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := reckoned()
			tt.change(&in)
			p, err := Compute(in)
			require.NoError(t, err)
			require.Contains(t, strings.Join(p.Warnings, "\n"), tt.says)
		})
	}
}

// Every figure that is printed or in the JSON has its arithmetic.
func TestPlanIsExplainedAndStable(t *testing.T) {
	t.Parallel()
	p, err := Compute(reckoned())
	require.NoError(t, err)

	var out strings.Builder
	require.NoError(t, p.Print(&out))
	p.Explain(&out)
	for _, says := range []string{
		"46,296", "9,259 changes/s", "counted in 256 counter shards", "447 TB",
		"writes, peak = 46,296/s\n    5,787/s × 8\n",
		"changes of a transaction in us-east1 = 32.7\n    181/s × 181 ms, 1 at least\n",
		"Set p95 < 100 ms in every region: no.",
	} {
		require.Contains(t, out.String(), says)
	}
	for _, s := range p.Steps {
		require.NotEmpty(t, s.Figure)
		require.NotEmpty(t, s.Value, s.Figure)
		require.NotEmpty(t, s.How, s.Figure)
		require.NotContains(t, s.How+s.Value, "%!", s.Figure)
	}

	raw, err := json.Marshal(p)
	require.NoError(t, err)
	var fields map[string]any
	require.NoError(t, json.Unmarshal(raw, &fields))
	for _, field := range []string{"database", "survive", "writes", "reads", "hottest_video", "regions", "database_server", "storage", "counts", "cache_bytes_per_node", "cores_busy_after_region_loss", "holds_set_p95", "holds_counts", "warnings", "steps"} {
		require.Contains(t, fields, field)
	}
}

func TestValidateNamesWhatIsWrong(t *testing.T) {
	t.Parallel()
	for says, change := range map[string]func(*Inputs){
		"db: want postgres or cockroach":                                        func(in *Inputs) { in.Database = "mysql" },
		"survive: PostgreSQL has one writer":                                    func(in *Inputs) { in.Database, in.Survive = Postgres, SurviveZone },
		"survive: the loss of a region is outlived by three":                    func(in *Inputs) { in.Regions, in.Survive = even("us-east1", "europe-west1"), SurviveRegion },
		"regions: want 1 to 256 regions, have 0":                                func(in *Inputs) { in.Regions = nil },
		`regions: "a" is named twice`:                                           func(in *Inputs) { in.Regions = even("a", "a") },
		"regions: the shares of all regions are to make 1 together, and make 2": func(in *Inputs) { in.Regions = []Region{{"us-east1", 1}, {"europe-west1", 1}} },
		"regions: want a share of 0 to 1 for a, have NaN":                       func(in *Inputs) { in.Regions = []Region{{"a", math.NaN()}} },
		"rtt: the round trip between a and b is not known: add a-b=80ms":        func(in *Inputs) { in.Regions = even("a", "b") },
		"hottest: want 0 to 1, have NaN":                                        func(in *Inputs) { in.Hottest = math.NaN() },
		"changes-per-day: want 1 to 1e+13, have +Inf":                           func(in *Inputs) { in.ChangesPerDay = math.Inf(1) },
		"new-rows-per-day: want 0 to 5e+08, have 6e+08":                         func(in *Inputs) { in.NewRowsPerDay = 6e8 },
		"changes-kept: want 0s to 36500 d, have -1s":                            func(in *Inputs) { in.ChangesKept = -time.Second },
		"measured: want 1 to 1e+09, have 0":                                     func(in *Inputs) { in.Measured.Changes.PerSecond = 0 },
	} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			in := reckoned()
			change(&in)
			_, err := Compute(in)
			require.ErrorContains(t, err, says)
			var field *FieldError
			require.ErrorAs(t, err, &field)
		})
	}
}

func even(names ...string) []Region {
	regions := make([]Region, len(names))
	for i, name := range names {
		regions[i] = Region{name, 1 / float64(len(names))}
	}
	return regions
}

// inRegions are the planning figures in other regions, each as far from the
// others.
func inRegions(t interface {
	require.TestingT
	Helper()
}, db Database, rtt string, names ...string,
) Inputs {
	t.Helper()
	in := reckoned()
	in.Database, in.Regions, in.RTT = db, even(names...), Matrix{}
	require.NoError(t, in.RTT.Add(in.Regions, rtt))
	return in
}

// reckoned are the defaults, but for a lone Set of 0.84 ms, by which the figures here were
// reckoned by hand.
func reckoned() Inputs {
	in := Defaults()
	in.Measured.LoneSet = 840 * time.Microsecond
	return in
}
