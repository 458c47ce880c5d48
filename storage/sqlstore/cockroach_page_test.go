//go:build environments

package sqlstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/storagetest"
)

// readsOf classifies the round trips whose SQL contains substring, skipping the first n round trips. It returns
// "follower" for an AS OF SYSTEM TIME read, and "strong" for any other round trip.
func (e *emulated) readsOf(n int, substring string) (kinds []string) {
	for _, trip := range e.RoundTrips()[n:] {
		switch {
		case !strings.Contains(strings.Join(trip, ";"), substring):
		case strings.Contains(trip[0], "AS OF SYSTEM TIME"):
			kinds = append(kinds, "follower")
		default:
			kinds = append(kinds, "strong")
		}
	}
	return kinds
}

// R15, R42: on CockroachDB, a strong read of a counter row waits for any transaction that is writing the row. To avoid
// that wait, GetWithCounts reads counters only if the user has just reacted, and prefers a follower read.
func TestCockroachPageReadsCounterShardsOnlyAfterRecentReactionAndFromFollower(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	proxy, proxied := startProxy(t, e.url)
	s := storagetest.Open(t, proxied)
	reactedAt := storagetest.Write(t, s, "cat", "ann", storage.Like).CommittedAt
	defer proxy.Arm(pgproxy.Delay(75 * time.Millisecond)).Heal()
	requireTrips := func(page storage.Page, want ...string) {
		t.Helper()
		before := len(e.RoundTrips())
		got, err := readPage(t.Context(), s, page)
		require.NoError(t, err)
		require.Equal(t, storage.Like, got.Reaction)
		require.Equal(t, want, e.readsOf(before, "reactions AS r"))
		require.Equal(t, got.Recent, len(e.readsOf(before, "counter_shards AS s")) > 0)
	}

	settled := pageOf("ann", reactedAt.Add(time.Minute))
	recent := pageOf("ann", reactedAt)
	requireTrips(settled, "strong")
	requireTrips(recent, "strong", "follower")

	bounded := recent
	bounded.FollowerAfter = time.Time{}
	requireTrips(bounded, "strong", "strong")

	settled.AllowStale = true
	recent.AllowStale = true
	requireTrips(settled, "follower")
	requireTrips(recent, "follower", "follower")

	settled.Token = reactedAt.Add(time.Hour)
	requireTrips(settled, "follower", "strong")

	e.Inject(fakecockroach.Rule{On: "counter_shards AS s", Do: fakecockroach.Fail("42P01")})
	got, err := readPage(t.Context(), s, recent)
	require.NoError(t, err)
	require.Equal(t, storage.Primary, got.Source, "the primary replaces a follower that fails")

	// Make the store distrust the follower's snapshots, as it does just after a database restore.
	s.DB.Heartbeat.MinAsOf.Raise(reactedAt.Add(time.Hour))
	requireTrips(recent, "follower", "strong", "follower", "strong")
}

// R15: GetWithCounts reads the user's reaction, and then reads counts from a snapshot that may be older or newer. The
// emulator cannot read past snapshots, so the test imitates each snapshot by editing the rows between the two reads.
func TestCockroachPageCountsOwnReactionOnceInSnapshotOfAnyAge(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		snapshot string
		reaction storage.Reaction
		want     storage.Tally
	}{
		"before the first reaction": {"DELETE FROM reactions; UPDATE counter_shards SET likes = 7", storage.Like, storage.Tally{Likes: 8}},
		"before a switch":           {"UPDATE reactions SET reaction = 2, version = version - 1; UPDATE counter_shards SET likes = 7, dislikes = 1", storage.Like, storage.Tally{Likes: 8}},
		"with the reaction":         {"UPDATE counter_shards SET likes = 8", storage.Like, storage.Tally{Likes: 8}},
		"after a later undo":        {"UPDATE reactions SET reaction = 0, version = version + 1; UPDATE counter_shards SET likes = 7", storage.None, storage.Tally{Likes: 7}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := onCockroach(t)
			s := e.open(t)
			reactedAt := requireSetAll(t, s, set("cat", "ann", storage.Dislike), set("cat", "ann", storage.Like))[0].Result.CommittedAt
			stall := e.Inject(fakecockroach.Rule{On: "written_at", Do: fakecockroach.Stall()})
			var got storage.Own
			done := make(chan error, 1)
			go func() {
				var err error
				got, err = readPage(t.Context(), s, pageOf("ann", reactedAt))
				done <- err
			}()
			wait.Until(t, "the first read has taken its snapshot", func() bool { return stall.Hits() > 0 })
			storagetest.Exec(t, storagetest.Conn(t, e.direct), tc.snapshot)
			stall.Heal()
			require.NoError(t, <-done)
			require.Equal(t, tc.reaction, got.Reaction)
			require.Equal(t, tc.want, got.Counts.Tally)
		})
	}
}

// R32, R42
func TestCockroachProjectorPollsFollowerUntilSlotIsAsync(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	storagetest.RunJob(t, projection.New(s.DB, storage.AllSlots, zap.NewNop(), nil).Run)
	wait.Until(t, "the projector polls twice", func() bool { return len(e.readsOf(0, "cursors AS k")) >= 2 })
	require.Equal(t, []string{"strong", "follower"}, e.readsOf(0, "cursors AS k")[:2])

	require.NoError(t, projection.SetMode(t.Context(), s.DB, projection.Async, func(int) {}))
	storagetest.Write(t, s, "cat", "ann", storage.Like)
	require.Zero(t, storagetest.Drift(t, storagetest.Conn(t, e.direct)))
}
