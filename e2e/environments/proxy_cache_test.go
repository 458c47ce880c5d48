//go:build environments

package environments

import (
	"fmt"
	"net/url"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/wait"
)

// batchCountsRequest returns a request for the counts of several videos. Each video id is the prefix and two digits.
func batchCountsRequest(prefix string, videos int) request {
	query := url.Values{}
	for i := range videos {
		query.Add("videoIds", fmt.Sprintf("%s%02d", prefix, i))
	}
	return request{path: "/v1/reaction-counts:batchGet?" + query.Encode()}
}

// R16: while 200 clients poll the same 50 counts, nginx passes at most two reads a second to the node.
// Every client must still see a new like.
func TestNginxCacheAbsorbsReadsAndShowsNewLike(t *testing.T) {
	const clientCount = 200
	n := startNode(t, cluster.Config{})
	p := startNginx(t, n.Addr())
	read, oneLike := batchCountsRequest("video-", 50), regexp.MustCompile(`"likes": *"1"`)
	// Fill nginx's cache before the 200 clients start. With an empty cache, nginx forwards one read to the node and
	// makes the other reads wait. If the clients' TLS handshakes slowed that read, the wait would time out and all
	// reads would reach the node.
	_, err := p.rest(t, 1).do(t.Context(), read)
	require.NoError(t, err)

	var reads, sawLike atomic.Int64
	clients, ctx := errgroup.WithContext(t.Context())
	began := time.Now()
	for range clientCount {
		client := p.rest(t, 1)
		clients.Go(func() error {
			for range time.Tick(200 * time.Millisecond) {
				body, err := client.do(ctx, read)
				if err != nil {
					return err
				}
				if reads.Add(1); oneLike.Match(body) {
					break
				}
			}
			sawLike.Add(1)
			return nil
		})
	}
	wait.Until(t, "the clients have read the counts 2,000 times", func() bool { return reads.Load() >= 2000 || ctx.Err() != nil })
	require.NoError(t, p.rest(t, 1).call(t.Context(), n.token, "video-07", 0))
	likedAt := time.Now()
	wait.Until(t, "every client has seen the like", func() bool { return sawLike.Load() == clientCount || ctx.Err() != nil })
	require.NoError(t, clients.Wait())

	seconds := time.Since(began).Seconds()
	reached := n.cluster.Metric(t, n.Node, "likewise_regions_calls_total", "procedure=/likewise.v1.ReactionService/BatchGetCounts")
	t.Logf("%.0f of %d reads reached the node in %.1f s; the last client saw the like after %s", reached, reads.Load(), seconds, time.Since(likedAt))
	require.Positive(t, reached)
	require.LessOrEqual(t, reached/seconds, 2.0, "reads per second that reached the node")
}
