//go:build faults

package regions

import (
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/auth"
	"likewise/regions/limits"
)

// R59
func TestReadsAreLimitedByAddressOrUser(t *testing.T) {
	t.Parallel()
	for limit, cfg := range map[string]limits.Config{"calls": {Calls: 1}, "cache-misses": {CacheMisses: 1}} {
		n := startNode(t, "n1", func(c *Config, _ *Deps) {
			c.Limits, c.TrustedProxies = cfg, limits.Proxies{netip.MustParsePrefix("127.0.0.0/8")}
			c.Counts.MaxAge = time.Minute
		})
		// passed reads until the first refusal, at most 50 times. A "#" stands for the number of the read.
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
		// Five reads pass, and more on a slow machine.
		require.InDelta(t, 20, passed("a#", "2001:db8::#", ""), 15, "one /64")
		require.Equal(t, 50, passed("b#", "192.0.2.#", ""), "different addresses")
		require.Equal(t, limit == "calls", passed("a0", "2001:db8::1", "") < 50, "a cached id")
		require.Less(t, passed("c#", "2001:db8::1", "Bearer forged"), 50)
		require.InDelta(t, 20, passed("d#", "2001:db8::1", "Bearer "+mint(t, "ann")), 15, "a user has a separate bucket")
		require.Equal(t, 50, passed("e#", "2001:db8::1", "Bearer "+mintClaims(t, auth.Claims{Scopes: []string{auth.ScopeService}})))
		require.Contains(t, page(t, n.url("/metrics")), `code="limit_exceeded"`)
		require.Regexp(t, `refusals_total{limit="`+limit+`"} [1-9]`, page(t, n.url("/metrics")))
	}
}
