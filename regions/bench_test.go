package regions

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// newIdleNode returns a node that does not run. Benchmarks and fuzz targets call its handlers directly.
func newIdleNode(tb testing.TB, options ...nodeOption) *node {
	tb.Helper()
	core, logs := observer.New(zap.WarnLevel)
	n := &node{store: testkit.NewStore(), routes: &testkit.Routes{}, registry: prometheus.NewRegistry(), logs: logs}
	n.routes.Put(tb, 1, routing.Node{Name: "n1", Region: "here", State: routing.Ready})
	cfg := Config{Node: "n1", Region: "here", Listen: "127.0.0.1:0", Auth: auth.Config{Secret: testSecret}, Deadline: time.Minute, MaxDeadline: time.Minute}
	deps := Deps{Store: n.store, UserData: n.store, Routes: n.routes, Clock: n.store.Clock, Log: zap.New(core), Registerer: n.registry}
	for _, option := range options {
		option(&cfg, &deps)
	}
	var err error
	n.Server, err = New(cfg, deps)
	require.NoError(tb, err)
	tb.Cleanup(n.counts.Close)
	tb.Cleanup(n.Close)
	return n
}

// BenchmarkButton measures the like button's three REST calls, with cached counts, and without a connection or a database.
func BenchmarkButton(b *testing.B) {
	page := "/v1/reaction-counts:batchGet?videoIds=video-0"
	for i := 1; i < 20; i++ {
		page += fmt.Sprint("&videoIds=video-", i)
	}
	noReactions := func(_ *Config, deps *Deps) {
		deps.ReadOwn = func(_ context.Context, _ storage.UserID, keys []storage.Key, _ []time.Time, _ storage.Source) ([]storage.Own, error) {
			return make([]storage.Own, len(keys)), nil
		}
	}
	signedIn := http.Header{"Authorization": {"Bearer " + mintClaims(b, auth.Claims{Subject: "ann"})}, "Content-Type": {"application/json"}}
	for name, r := range map[string]rawRequest{
		"public page":    {method: http.MethodGet, target: page, header: http.Header{}},
		"signed-in page": {method: http.MethodGet, target: page + "&ownReaction=true", header: signedIn},
		"keyed write":    {method: http.MethodPut, target: "/v1/videos/cat/reaction", header: signedIn, body: `{"reaction":"LIKE","idempotencyKey":"0123456789abcdef"}`},
	} {
		b.Run(name, func(b *testing.B) {
			handler := newIdleNode(b, noReactions).publicHTTP.Handler
			b.ReportAllocs()
			for b.Loop() {
				if w := r.serve(handler); w.Code != http.StatusOK {
					b.Fatal(w.Body)
				}
			}
		})
	}
}
