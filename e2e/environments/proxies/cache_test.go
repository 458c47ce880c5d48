//go:build environments

package proxies

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/e2e/environments/internal/nodetest"
)

// page returns a read of the counts of videos whose ids are a prefix and two digits.
func page(prefix string, videos int) request {
	query := url.Values{}
	for i := range videos {
		query.Add("videoIds", fmt.Sprintf("%s%02d", prefix, i))
	}
	return request{path: "/v1/reaction-counts:batchGet?" + query.Encode()}
}

// R16
func TestNginxCacheServesPopularPageAndShowsLikeWithinFiveSeconds(t *testing.T) {
	node := nodetest.Start(t, nodeConfig(t))
	p := startNginx(t, node.Addr())
	read, oneLike := page("video-", 50), regexp.MustCompile(`"likes": *"1"`)
	var (
		reads   atomic.Int64
		likedAt atomic.Pointer[time.Time]
		delays  [200]time.Duration // from the like until each client has read it
	)
	// Fill the cache first. If 200 TLS handshakes delay the first fill, nginx lets all waiting clients through.
	_, err := p.rest(t, 1).do(t.Context(), read)
	require.NoError(t, err)
	clients, ctx := errgroup.WithContext(t.Context())
	began := time.Now()
	for i := range delays {
		client := p.rest(t, 1)
		clients.Go(func() error {
			for ; ; <-time.After(200 * time.Millisecond) {
				body, err := client.do(ctx, read)
				reads.Add(1)
				liked := likedAt.Load()
				if err != nil || liked != nil && time.Since(*liked) > 5*time.Second {
					return err
				}
				if liked != nil && delays[i] == 0 && oneLike.Match(body) {
					delays[i] = time.Since(*liked)
				}
			}
		})
	}
	nodetest.Until(t, "the clients have read the page 2,000 times", func() bool { return reads.Load() >= 2000 || ctx.Err() != nil })
	require.NoError(t, p.rest(t, 1).call(t.Context(), mint(t, "ann"), "video-07", 0))
	likedAt.Store(new(time.Now()))
	require.NoError(t, clients.Wait())

	seconds := time.Since(began).Seconds()
	reached := node.Metric(t, `likewise_regions_calls_total{code="ok",procedure="/likewise.v1.ReactionService/BatchGetCounts"}`)
	t.Logf("%.0f of %d reads reached the node in %.1f s; the last client saw the like after %.1f s", reached, reads.Load(), seconds, slices.Max(delays[:]).Seconds())
	require.LessOrEqual(t, reached/seconds, 2.0)
	require.Positive(t, slices.Min(delays[:]), "every client sees the like within 5 s")
}
