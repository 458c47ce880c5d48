package regions

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	_ "likewise/e2e/harness/fixedseed"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
	"likewise/routing"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// guarded is false while TestWithoutGuards has switched a guard off.
var guarded = true

// requireGuard asserts a condition that depends on a guard (a safety check in the node). Normally the parameter holds
// must be true. When TestWithoutGuards has switched the guard off, it must be false. The parameter promise describes
// the condition, for the failure message.
func requireGuard(t require.TestingT, holds bool, promise string) {
	require.Equal(t, guarded, holds, promise)
}

const setProcedure = likewisev1connect.ReactionServiceSetReactionProcedure

var testSecret = []byte("a secret of at least 32 bytes, for tests")

// node is a Server with its fakes and logs.
type node struct {
	*Server
	store    *testkit.Store
	routes   *testkit.Routes
	registry *prometheus.Registry
	logs     *observer.ObservedLogs
}

// newIdleNode returns a node that does not run. This package's tests call its handlers directly.
// The package nodetest has the tests of running nodes.
func newIdleNode(tb testing.TB, options ...func(*Config, *Deps)) *node {
	tb.Helper()
	core, logs := observer.New(zap.WarnLevel)
	n := &node{store: testkit.NewStore(), routes: &testkit.Routes{}, registry: prometheus.NewRegistry(), logs: logs}
	n.routes.Put(tb, 1, routing.Node{Name: "n1", Region: "here", State: routing.Ready})
	cfg := Config{Node: "n1", Region: "here", Listen: "127.0.0.1:0", Auth: auth.Config{Secret: testSecret}, Deadline: time.Minute, MaxDeadline: time.Minute}
	deps := Deps{Store: n.store, UserData: n.store, Routes: n.routes, Clock: n.store.Clock, Log: zap.New(core), Registerer: n.registry}
	deps.Eraser = n.store
	deps.Gatherer = n.registry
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

func mintClaims(tb testing.TB, claims auth.Claims) string {
	tb.Helper()
	token, err := auth.IssueToken(testSecret, claims, time.Hour)
	require.NoError(tb, err)
	return token
}

// rawRequest is an HTTP/2 request that a test passes directly to a handler, any number of times.
type rawRequest struct {
	method, target, body string
	header               http.Header
}

func (r rawRequest) serve(handler http.Handler) *httptest.ResponseRecorder {
	req := httptest.NewRequest(r.method, "http://localhost/", strings.NewReader(r.body))
	req.URL, _ = url.ParseRequestURI(r.target)
	req.RequestURI, req.Header, req.ProtoMajor, req.ProtoMinor = r.target, r.header.Clone(), 2, 0
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, req)
	return w
}

func (n *node) metrics() string {
	return rawRequest{method: http.MethodGet, target: "/metrics"}.serve(n.opsHTTP.Handler).Body.String()
}

// requireNoAlarm requires that n logged no warning, and counted no call that raises the alert LikewiseCallsFail.
func requireNoAlarm(t *testing.T, n *node) {
	t.Helper()
	require.Empty(t, n.logs.FilterLevelExact(zap.WarnLevel).All())
	require.Empty(t, n.logs.FilterLevelExact(zap.ErrorLevel).All())
	require.NotRegexp(t, alertCodes, n.metrics())
}

// alertCodes matches the metrics of calls that raise the alert LikewiseCallsFail.
const alertCodes = `code="(unavailable|internal|unknown|deadline_exceeded)"`
