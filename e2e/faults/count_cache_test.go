//go:build faults

package faults

import (
	"context"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/reconcile"
	"likewise/storage/storagetest"
)

// trimLog deletes all counted changes. The newest ones are so recent that no poll has read them.
const trimLog = `DELETE FROM changes AS c USING cursors AS k
	WHERE k.name = 'counts' AND k.slot = c.slot AND (k.as_of = 'infinity' OR c.log_offset < k.next_offset)`

// One node writes, and another node reads through two standbys with different lag. The nodes are not in one cluster,
// so only the poll updates a cached count. A video gets a like only every few seconds, so a lost update stays visible.
func TestCountCacheHasCorrectAsOfBehindTwoStandbys(t *testing.T) {
	for _, counting := range []string{"sync", "async"} {
		t.Run(counting, func(t *testing.T) {
			parallelIfShort(t)
			f := start(t, cluster.Config{Counting: counting})
			url := f.Config.DatabaseURL
			reader := f.startRival(t, "--follower-url", startTwoStandbys(t, url), "--counts-max-age=5s").Nodes()[0]

			l := newCountLoad(t, f.Cluster, 500)
			l.repeat(f.Nodes(), 1, 10*time.Millisecond, l.like)
			l.repeat([]*cluster.Node{reader}, 4, 5*time.Millisecond, func(n *cluster.Node) {
				l.read(n, &likewisev1.BatchGetCountsRequest{VideoIds: []string{"repaired", l.videos[rand.IntN(len(l.videos))]}})
			})

			requireCorrectCounts := func(event string) {
				l.awaitStandbyCounts(t, reader)
				enough := l.standbyCounts.Load() + 4000
				wait.Until(t, "the cache follows the log, and has served enough counts", func() bool {
					return l.standbyCounts.Load() > enough && f.Metric(t, reader, "likewise_regions_counts_following_log") == 1
				})
				require.Nil(t, l.violation.Load(), "after %s", event)
			}
			requireCorrectCounts("the start")

			// Only the repair counts this like, so the end of the repair acknowledges the like.
			l.tracker.Begin("repaired")
			storagetest.Exec(t, f.db, "INSERT INTO reactions SELECT 0, 'repaired', 'alice', 1, 1, 0, now()")
			_, err := reconcile.Reconciler{Store: storagetest.Open(t, url).DB}.Reconcile(t.Context(), "repaired")
			require.NoError(t, err)
			l.tracker.AcknowledgeAt("repaired", time.Now()) // the database runs on this machine
			requireCorrectCounts("a repair")

			for range 20 {
				storagetest.Exec(t, f.db, trimLog)
				storage.Sleep(t.Context(), 50*time.Millisecond)
			}
			requireCorrectCounts("the log was trimmed")
		})
	}
}

// startTwoStandbys returns one URL that leads to two standbys of a database. One standby lags 700 ms behind the other.
func startTwoStandbys(t *testing.T, url string) string {
	t.Helper()
	var standbys roundRobinDialer
	for _, delay := range []string{"0", "700"} {
		standbyURL := storagetest.StandbyURL(t, storagetest.Standby(t), url)
		conn := storagetest.Conn(t, standbyURL)
		storagetest.Exec(t, conn, "ALTER SYSTEM SET recovery_min_apply_delay = "+delay)
		storagetest.Exec(t, conn, "SELECT pg_reload_conf()")
		standbys.addrs = append(standbys.addrs, conn.PgConn().Conn().RemoteAddr().String())
	}

	proxy, err := pgproxy.NewAt(t.Context(), "", pgproxy.Options{Dialer: &standbys})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, proxy.Close()) })

	url, err = proxy.URL(url)
	require.NoError(t, err)
	return url
}

// roundRobinDialer connects to its addresses in turn, as a load balancer does.
type roundRobinDialer struct {
	addrs []string
	dials atomic.Int64
}

func (d *roundRobinDialer) DialContext(ctx context.Context, network, _ string) (net.Conn, error) {
	next := int(d.dials.Add(1)) % len(d.addrs)
	return new(net.Dialer).DialContext(ctx, network, d.addrs[next])
}
