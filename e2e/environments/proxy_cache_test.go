//go:build environments

package environments

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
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

// R18: privileged and public reads of one URL alternate, so each read could get the other's reply from nginx's cache.
func TestNginxCacheKeepsHiddenDislikesPrivate(t *testing.T) {
	t.Parallel()
	n := startNode(t, cluster.Config{Args: []string{"--dislikes", "hidden", "--counts-http-max-age", "1h"}})
	require.NoError(t, n.set(t.Context(), likewisev1.Reaction_DISLIKE))
	c := startNginx(t, n.Addr()).rest(t, 1)
	read := func(path, bearer string) (cacheControl, body string) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.url+path, http.NoBody)
		require.NoError(t, err)
		if bearer != "" {
			req.Header.Set("Authorization", "Bearer "+bearer)
		}
		resp, err := c.client.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		raw, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.Header.Get("Cache-Control"), string(raw)
	}
	for procedure, path := range map[string]string{
		"GetCounts": "/v1/videos/" + video + "/reaction-counts", "BatchGetCounts": "/v1/reaction-counts:batchGet?videoIds=" + video,
	} {
		for _, scope := range []string{auth.ScopeService, auth.ScopeAdmin} {
			cacheControl, body := read(path, token(t, "backend", scope))
			require.Equal(t, "private, no-store", cacheControl)
			require.Regexp(t, `"dislikes": *"1"`, body)
			cacheControl, body = read(path, "")
			require.Contains(t, cacheControl, "public")
			require.NotContains(t, body, `"dislikes"`)
		}
		reached := n.cluster.Metric(t, n.Node, "likewise_regions_calls_total", "procedure=/likewise.v1.ReactionService/"+procedure)
		require.InDelta(t, 3, reached, 0, "nginx must answer the second public read from its cache")
	}
}
