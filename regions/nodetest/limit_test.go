package nodetest

import (
	"context"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/limits"
	"likewise/storage"
)

// R54, R59
func TestDeleteReactionSucceedsWithoutCountsWhenCacheMissLimitIsReached(t *testing.T) {
	t.Parallel()
	client := startNode(t, "n1", func(c *Config, _ *Deps) { c.Limits.CacheMisses = 1 }).as(t, "ann")
	for i, withCounts := 0, true; withCounts; i++ {
		reply, err := client.DeleteReaction(t.Context(), &likewisev1.DeleteReactionRequest{VideoId: strconv.Itoa(i)})
		require.NoError(t, err)
		require.Less(t, i, 50)
		withCounts = reply.GetCounts() != nil
	}
}

// R59
func TestReadsAreLimitedByAddressOrUser(t *testing.T) {
	t.Parallel()
	for limit, cfg := range map[string]limits.Config{"calls": {Calls: 1}, "cache-misses": {CacheMisses: 1}} {
		inFakeTime(t, func(t *testing.T) {
			n := startNode(t, "n1", func(c *Config, _ *Deps) {
				c.Limits, c.TrustedProxies = cfg, limits.Proxies{netip.MustParsePrefix("127.0.0.0/8")}
				c.Counts.MaxAge = time.Minute
			})
			// The function [passed] reads counts until the node rejects a read, at most 50 times. It returns the
			// number of successful reads. It replaces a "#" in the video or the address by the index of the read.
			passed := func(video, address, token string) int {
				for i := range 50 {
					numbered := strings.NewReplacer("#", strconv.Itoa(i)).Replace
					got := n.rest(t, restCall{Method: http.MethodGet, Path: "/v1/videos/" + numbered(video) + "/reaction-counts", Header: map[string]string{
						"Authorization": token, "X-Forwarded-For": numbered(address),
					}})
					if got.Status != http.StatusOK {
						require.Equal(t, http.StatusTooManyRequests, got.Status)
						require.Equal(t, limit, got.Body["limit"])
						require.NotEmpty(t, got.Header.Get("Retry-After"))
						return i
					}
				}
				return 50
			}
			require.Equal(t, 5, passed("a#", "2001:db8:0:#::1", ""), "one /48")
			require.Equal(t, 50, passed("b#", "192.0.2.#", ""), "different addresses")
			require.Equal(t, limit == "calls", passed("a0", "2001:db8::1", "") < 50, "a cached id")
			require.Less(t, passed("c#", "2001:db8::1", "Bearer forged"), 50)
			require.Equal(t, 5, passed("d#", "2001:db8::1", "Bearer "+mint(t, "ann")), "a user has a separate bucket")
			require.Equal(t, 50, passed("e#", "2001:db8::1", "Bearer "+mintClaims(t, auth.Claims{Scopes: []string{auth.ScopeService}})))
			require.Contains(t, n.metrics(t), `code="limit_exceeded"`)
			require.Regexp(t, `refusals_total{limit="`+limit+`"} [1-9]`, n.metrics(t))
		})
	}
}

// R59
func TestVideoIDsLetOnlyKeylessUndoReachOtherIDs(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.VideoIDs = "cat|cats" })
	keys := make(chan string, 10)
	n.store.BeforeSet = func(_ context.Context, set storage.Set) error {
		keys <- set.IdempotencyKey
		return nil
	}
	client := n.as(t, "ann", connect.WithInterceptors(withHeader("Idempotency-Key", "key")))

	for _, junk := range []string{"dog", "cat1", "1cats"} {
		_, err := client.SetReaction(t.Context(), like(junk))
		require.ErrorContains(t, requireCode(t, connect.CodeInvalidArgument, err), "--video-ids")

		_, err = client.DeleteReaction(t.Context(), &likewisev1.DeleteReactionRequest{VideoId: junk})
		require.NoError(t, err)
		require.Empty(t, <-keys)
	}

	_, err := client.SetReaction(t.Context(), like("cats"))
	require.NoError(t, err)
	require.Equal(t, "key", <-keys)
}
