package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/regions"
	"likewise/regions/limits"
	"likewise/storage"
)

// limitingStore enforces the limits on reactions. Unlike the real store, it counts
// every write as a change.
type limitingStore struct{ regions.Store }

func (s limitingStore) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	if set.OverLimit.Reaction {
		return storage.Result{}, &storage.LimitError{Limit: storage.LimitReactions}
	}
	result, err := s.Store.Set(ctx, set)
	result.Used.Reaction = true
	return result, err
}

// threeLikes is a daily quota whose full bucket admits three visitors' likes of the video "cat".
const threeLikes = 800

// R54, R61: one person collects 20 visitor tokens, and writes with all of them from one IPv6 /48.
func TestVisitorsShareTheWriteLimitsOfTheirAddress(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, deps *Deps) {
			cfg.Auth.Visitors, cfg.Limits = true, limits.Config{NetworkBytes: threeLikes}
			cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			deps.Store = limitingStore{deps.Store}
		})
		newVisitor := func() string {
			token, err := n.authenticator(t).IssueVisitorToken("")
			require.NoError(t, err)
			return token
		}
		passes := func(token, address string) bool {
			got := n.rest(t, restCall{Method: http.MethodPut, Path: "/v1/videos/cat/reaction", Body: `{"reaction":"LIKE"}`, Header: map[string]string{
				"Authorization": "Bearer " + token, "X-Forwarded-For": address,
			}})
			require.Contains(t, []int{http.StatusOK, http.StatusTooManyRequests}, got.Status)
			return got.Status == http.StatusOK
		}
		for i := range 20 {
			require.Equal(t, i < 3, passes(newVisitor(), fmt.Sprint("2001:db8::", i)), "visitor %d", i)
		}
		require.True(t, passes(newVisitor(), "2001:db8:1::1"), "another /48")
		require.True(t, passes(mint(t, "ann"), "2001:db8::1"), "a user with an account")
	})
}

// R54, R61
func TestVisitorsWithoutTrustedProxiesAreLimitedByConnectionAddress(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, deps *Deps) {
			cfg.Auth.Visitors, cfg.Limits = true, limits.Config{NetworkBytes: threeLikes, Visitors: 3, Calls: 1}
			deps.Store = limitingStore{deps.Store}
		})
		call := func(method, path, body string, header map[string]string) int {
			return n.rest(t, restCall{Method: method, Path: path, Body: body, Header: header}).Status
		}
		proxied := n.rest(t, restCall{Method: http.MethodPost, Path: "/v1/visitors", Header: map[string]string{"Authorization": "", "X-Forwarded-For": "192.0.2.1"}})
		requireProblem(t, proxied, http.StatusForbidden, "permission-denied")
		require.Contains(t, proxied.Body["detail"], "--trusted-proxies")

		anonymous := map[string]string{"Authorization": ""}
		for i := range 10 {
			want := http.StatusOK
			if i >= 3 {
				want = http.StatusTooManyRequests
			}
			require.Equal(t, want, call(http.MethodPost, "/v1/visitors", "", anonymous), "token %d", i)
			token, err := n.authenticator(t).IssueVisitorToken("")
			require.NoError(t, err)
			visitor := map[string]string{"Authorization": "Bearer " + token, "X-Forwarded-For": fmt.Sprint("192.0.2.", i)}
			require.Equal(t, want, call(http.MethodPut, "/v1/videos/cat/reaction", `{"reaction":"LIKE"}`, visitor), "a forged header gives write %d no new limit", i)
			require.Equal(t, http.StatusOK, call(http.MethodGet, "/v1/videos/cat/reaction", "", visitor), "visitors share no read limit")
			require.Equal(t, http.StatusOK, call(http.MethodGet, "/v1/videos/cat/reaction-counts", "", anonymous), "public reads have no limit")
		}
	})
}
