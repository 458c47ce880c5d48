//go:build faults

package sqlstore_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// R42: with the default pool size and a 150 ms round trip to the database, the store serves 1000 GetWithCounts calls a
// second. Every eighth user has just reacted, so that user's calls need a second query for fresh counts.
func TestPagesReach1000ASecondOnDistantCockroach(t *testing.T) {
	_, url := storagetest.Emulate(t, storagetest.CockroachTablesURL(t), fakecockroach.Options{})
	proxy, proxied := startProxy(t, url)
	s := storagetest.Open(t, proxied)
	s.DB.LoadPlacement(t.Context())
	const users, seconds = 640, 3
	user := func(i int) storage.UserID { return storage.UserID(fmt.Sprint("user-", i)) }
	var asOf time.Time
	for i := 0; i < users; i += 8 {
		asOf = requireSetAll(t, s, set("cat", user(i), storage.Like))[0].Result.CommittedAt
	}

	defer proxy.Arm(pgproxy.Delay(75 * time.Millisecond)).Heal()
	// Measure only after a warm-up, in which the pool opens its connections.
	start := time.Now().Add(2 * time.Second)
	end := start.Add(seconds * time.Second)
	var pages, recent atomic.Int64
	var clients sync.WaitGroup
	for i := range users {
		clients.Go(func() {
			for time.Now().Before(end) {
				got, err := readPage(t.Context(), s, pageOf(user(i), asOf))
				if !assert.NoError(t, err) { //nolint:testifylint // not the test's goroutine
					return
				}
				if now := time.Now(); now.After(start) && now.Before(end) {
					pages.Add(1)
					if got.Source == storage.Follower {
						recent.Add(1)
					}
				}
			}
		})
	}
	clients.Wait()
	t.Logf("%d pages a second, %d of them after a recent reaction", pages.Load()/seconds, recent.Load()/seconds)
	// With -short, other tests run on the machine at the same time, so the throughput is too unreliable to check.
	if !testing.Short() {
		require.GreaterOrEqual(t, pages.Load(), int64(1000*seconds))
		require.GreaterOrEqual(t, recent.Load(), int64(50*seconds))
	}
}

// R15, R42: the paused standby has Ann's like, and only the primary has her later dislike.
func TestStalePageUsesStandbyOnlyIfItIsFreshEnough(t *testing.T) {
	t.Parallel()
	standby := storagetest.Standby(t)
	b := newStandbyFixture(t, standby)
	liked := storagetest.Write(t, b.Store, "cat", "ann", storage.Like).CommittedAt
	b.awaitFresh(t)
	require.NoError(t, standby.PauseReplay(t.Context()))
	paused := b.asOf(t)
	disliked := storagetest.Write(t, b.Store, "cat", "ann", storage.Dislike).CommittedAt

	read := func(want storage.Reaction, change func(*storage.Page)) storage.Own {
		t.Helper()
		page := pageOf("ann", liked.Add(time.Hour))
		page.AllowStale = true
		change(&page)

		got, err := readPage(t.Context(), b.Store, page)
		require.NoError(t, err)
		require.Equal(t, want, got.Reaction)
		return got
	}

	got := read(storage.Like, func(p *storage.Page) { p.Token = liked })
	require.False(t, got.Recent)
	require.Equal(t, paused, got.AsOf, "the as-of also holds for the reaction")

	// The cached counts are older than the like. Or they come from a second standby, with the same heartbeat but more writes.
	for _, cached := range []storage.CachedTimes{{AsOf: liked}, {AsOf: liked.Add(time.Hour), ChangedAt: paused}} {
		got = read(storage.Like, func(p *storage.Page) { p.Cached[0] = cached })
		require.Equal(t, &storage.Counts{Tally: storage.Tally{Likes: 1}, AsOf: paused}, got.Counts)
	}

	got = read(storage.None, func(p *storage.Page) {
		p.User = "bob"
		p.Cached[0] = storage.CachedTimes{AsOf: liked, ChangedAt: disliked}
	})
	require.Equal(t, liked, got.Counts.AsOf, "the as-of does not reveal the dislike to Bob")

	read(storage.Dislike, func(p *storage.Page) { p.Token = disliked })
	read(storage.Dislike, func(p *storage.Page) { p.FollowerAfter = paused })

	var heartbeat *time.Time
	row := b.DB.FollowerPool.QueryRow(t.Context(), b.DB.SQL.Text("follow_page_reactions"), "{0}", "{cat}", "{ann}", "restored")
	require.NoError(t, row.Scan(&heartbeat, nil, nil, nil, nil))
	require.Nil(t, heartbeat, "the standby has not replayed the restore")

	require.NoError(t, standby.Crash(t.Context()))
	read(storage.Dislike, func(*storage.Page) {})
}
