//go:build faults

package regions

import (
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/regions/auth"
)

// R59
func TestHostileRequestsGetSmallErrors(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	token, err := auth.IssueToken(testSecret, auth.Claims{Subject: "alice", Scopes: []string{auth.ScopeAdmin}}, time.Hour)
	require.NoError(t, err)
	routes := allRoutes(t)
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.OneOf(rapid.IntRange(0, 300), rapid.IntRange(5000, maxBody-100), rapid.IntRange(maxBody, 64<<10)).Draw(t, "size")
		p := drawValue(t, hostilePayloads(size), "payload")
		if rapid.Bool().Draw(t, "gzip") {
			p = p.compressed()
		}
		authorization := rapid.SampledFrom([]string{"", "Bearer " + token}).Draw(t, "authorization")
		handler := drawValue(t, map[string]http.Handler{"users": n.front.Handler, "operators": n.ops.Handler}, "listener")
		edit := drawValue(t, hostileEdits(min(maxHeader-1000, 64<<10-size)), "edit")
		for _, route := range routes {
			for _, protocol := range rawProtocols {
				r := p.request(route, protocol)
				r.header.Set("Authorization", authorization)
				requireSmallError(t, r.serve(handler), route.procedure, protocol)
				edit(&r)
				requireSmallError(t, r.serve(handler), route.procedure, protocol)
			}
		}
	})
	requireNoAlarm(t, n)
}

// R59: a random test can miss a payload or an edit. This test sends each of them.
func TestEachHostileRequestGetsSmallError(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.HTTP.CORSOrigins = []string{"https://example.com"} })
	for _, route := range allRoutes(t) {
		for name, r := range hostileRequests(route) {
			requireSmallError(t, r.serve(n.front.Handler), name, route.procedure)
		}
	}
	requireNoAlarm(t, n)
}

func drawValue[V any](t *rapid.T, from map[string]V, label string) V {
	return from[rapid.SampledFrom(slices.Sorted(maps.Keys(from))).Draw(t, label)]
}
