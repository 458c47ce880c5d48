package nodetest

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/auth"
)

// R61
func TestVisitorTokensWorkAndAreRateLimitedPerClientNetwork(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		from := func(addr string) restCall {
			return restCall{Method: http.MethodPost, Path: "/v1/visitors", Header: map[string]string{"X-Forwarded-For": addr, "Authorization": ""}}
		}
		off := startNode(t, "off")
		requireProblem(t, off.rest(t, from("")), http.StatusNotFound, "not-found")

		n := startNode(t, "n1", func(cfg *Config, _ *Deps) {
			cfg.Auth.Visitors, cfg.Auth.Issuer, cfg.Auth.UserClaim = true, "site", "oid"
			cfg.Limits.Visitors = 30
			cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/1")} // includes the test's client, but not the visitors
		})
		var token string
		for i := range 30 {
			token, _ = n.rest(t, from(fmt.Sprintf("2001:db8:0:%d::1", i))).Body["token"].(string)
			reply, err := clientOf(t, n.PublicAddr(), token).SetReaction(t.Context(), like("cat"))
			require.NoError(t, err)
			require.True(t, reply.GetChanged(), "each visitor is a new user")
		}
		refused := n.rest(t, from("2001:db8::99"))
		require.Equal(t, http.StatusTooManyRequests, refused.Status)
		require.Contains(t, []string{"120", "121"}, refused.Header.Get("Retry-After"), "30 new visitors an hour")

		renewal := from("2001:db8::99")
		renewal.Header["Authorization"] = "Bearer " + token
		renewed, _ := n.rest(t, renewal).Body["token"].(string)
		reply, err := clientOf(t, n.PublicAddr(), renewed).SetReaction(t.Context(), like("cat"))
		require.NoError(t, err, "the limit does not apply to a renewal")
		require.False(t, reply.GetChanged(), "the visitor keeps the id")
		read := restCall{Method: http.MethodGet, Path: "/v1/videos/cat/reaction", Header: renewal.Header}
		requireProblem(t, off.rest(t, read), http.StatusForbidden, "permission-denied") // the button discards a token after 401

		otherNetwork := from("198.51.100.1")
		require.Equal(t, http.StatusOK, n.rest(t, otherNetwork).Status)
		otherNetwork.Header["Origin"] = "https://other.example"
		requireProblem(t, n.rest(t, otherNetwork), http.StatusForbidden, "permission-denied")

		doc := readOpenAPI(t)
		for _, got := range []answer{n.rest(t, renewal), n.rest(t, otherNetwork), off.rest(t, renewal), refused} {
			doc.requireDocumented(t, doc.Paths["/v1/visitors"]["post"], got)
		}
	})
}

// R61
func TestVisitorMarkDependsOnNetworkDayAndSecret(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		markOf := func(secret, address string) string {
			n := startNode(t, "n1", func(cfg *Config, _ *Deps) {
				cfg.Auth = auth.Config{Secret: []byte(strings.Repeat(secret, 32)), Visitors: true}
				cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			})
			defer n.stop() //nolint:errcheck // the drain is not under test

			header := map[string]string{"X-Forwarded-For": address, "Authorization": ""}
			token := n.rest(t, restCall{Method: http.MethodPost, Path: "/v1/visitors", Header: header}).Body["token"]
			visitor, err := n.authenticator(t).Identify(t.Context(), http.Header{"Authorization": {fmt.Sprint("Bearer ", token)}})
			require.NoError(t, err)
			require.Regexp(t, `^visitor:[0-9a-f]{12}:\w{26}$`, visitor.User)

			return strings.Split(visitor.Subject, ":")[1]
		}

		mark := markOf("a", "2001:db8::1")
		time.Sleep(23 * time.Hour)
		require.Equal(t, mark, markOf("a", "2001:db8:0:1::2"))
		require.NotEqual(t, mark, markOf("a", "2001:db8:1::1"), "another network")
		require.NotEqual(t, mark, markOf("b", "2001:db8::1"), "another secret")

		time.Sleep(time.Hour)
		require.NotEqual(t, mark, markOf("a", "2001:db8::1"), "another day")
	})
}
