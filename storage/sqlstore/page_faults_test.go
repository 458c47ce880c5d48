//go:build faults

package sqlstore_test

import (
	"fmt"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/storagetest"
)

// R42: with the default pool size and a 150 ms round trip to the database, the store serves 1000 GetWithCounts calls a
// second. Every eighth user has just reacted, so that user's calls need a second query for fresh counts.
func TestPagesReach1000ASecondOnDistantCockroach(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "it runs on an emulation in front of PostgreSQL")
	direct, err := url.Parse(storagetest.EmptyURL(t))
	require.NoError(t, err)
	server, err := fakecockroach.New(t.Context(), direct.String(), fakecockroach.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	proxy, proxied := startProxy(t, server.URL(direct.Path[1:]))
	s := storagetest.Open(t, proxied)
	require.NoError(t, s.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()}))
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
				got, err := readPage(t.Context(), s, user(i), asOf, storage.Follower)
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
