package regions

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
)

func (n *node) opsAddr() string { return n.cfg.OpsListener.Addr().String() }

// addrOf returns the address of the listener that serves the URL path [target]: the operators' listener for metrics,
// AdminService and ChangeService, and otherwise the users' listener.
func (n *node) addrOf(target string) string {
	path, _, _ := strings.Cut(target, "?")
	if regexp.MustCompile(`^/metrics$|/state$|^/v1/users/|^/v1/videos/.*/reactions$|^/v1/changes$|\.(Admin|Change)Service`).MatchString(path) {
		return n.opsAddr()
	}
	return n.PublicAddr()
}

// protocolClients returns one client of a procedure for each RPC protocol. Unary
// calls carry an administrator's token.
func protocolClients[Req, Resp any](t *testing.T, addr, procedure string) map[string]*connect.Client[Req, Resp] {
	t.Helper()
	transport := newH2CTransport(t)
	clients := make(map[string]*connect.Client[Req, Resp])
	for name, protocol := range map[string]connect.ClientOption{"Connect": connect.WithProtoJSON(), "gRPC": connect.WithGRPC(), "gRPC-Web": connect.WithGRPCWeb()} {
		clients[name] = connect.NewClient[Req, Resp](&http.Client{Transport: transport}, "http://"+addr+procedure,
			protocol, connect.WithInterceptors(withHeader("Authorization", opsBearer(t))))
	}
	return clients
}

func opsBearer(t *testing.T) string {
	t.Helper()
	return "Bearer " + mintClaims(t, auth.Claims{Subject: "ops", Scopes: []string{auth.ScopeAdmin, auth.ScopeChanges}})
}

// rpcServed reports whether a listener serves an RPC, given the call's error. It returns true for nil, and false for
// the error code connect.CodeUnimplemented. Any other error fails the test.
func rpcServed(t *testing.T, err error) bool {
	t.Helper()
	if err != nil {
		requireOnlyCode(t, connect.CodeUnimplemented, err)
	}
	return err == nil
}

// restServed reports whether the listener at addr serves a REST call: true for the status 200, and false for 404. Any
// other status fails the test.
func (n *node) restServed(t *testing.T, addr string, call restCall) bool {
	t.Helper()
	call.Addr, call.Header = addr, map[string]string{"Authorization": opsBearer(t)}
	got := n.rest(t, call)
	require.Contains(t, []int{http.StatusOK, http.StatusNotFound}, got.Status, "%s: %s", call.Path, got.Raw)
	return got.Status == http.StatusOK
}

// opsEndpointsAt calls each endpoint that is meant only for operators, such as /metrics, at addr. It reports, by
// endpoint, whether addr serves the endpoint.
func (n *node) opsEndpointsAt(t *testing.T, addr string) map[string]bool {
	t.Helper()
	served := make(map[string]bool)
	for _, path := range []string{"/metrics", "/v1/changes?start=NOW", "/debug/routes", "/debug/status", "/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/profile?seconds=1", "/debug/pprof/trace?seconds=0.01"} {
		served[path] = n.restServed(t, addr, restCall{Method: http.MethodGet, Path: path})
	}
	served["AdminService over REST"] = n.restServed(t, addr, restCall{Method: http.MethodPut, Path: "/v1/videos/cat/state", Body: `{"state":"DISABLED"}`})
	for name, client := range protocolClients[likewisev1.SetVideoStateRequest, likewisev1.SetVideoStateResponse](t, addr, likewisev1connect.AdminServiceSetVideoStateProcedure) {
		_, err := client.CallUnary(t.Context(), connect.NewRequest(toState(likewisev1.VideoState_DISABLED)))
		served["AdminService over "+name] = rpcServed(t, err)
	}
	for name, client := range protocolClients[likewisev1.ListChangesRequest, likewisev1.ListChangesResponse](t, addr, likewisev1connect.ChangeServiceListChangesProcedure) {
		_, err := client.CallUnary(t.Context(), connect.NewRequest(&likewisev1.ListChangesRequest{Start: likewisev1.Start_NOW}))
		served["ChangeService over "+name] = rpcServed(t, err)
	}
	for name, client := range protocolClients[healthv1.HealthCheckRequest, healthv1.HealthCheckResponse](t, addr, healthv1.Health_Watch_FullMethodName) {
		stream, err := client.CallServerStream(t.Context(), connect.NewRequest(&healthv1.HealthCheckRequest{}))
		require.NoError(t, err)
		received := stream.Receive()
		served["Watch over "+name] = rpcServed(t, stream.Err()) && received
		require.NoError(t, stream.Close())
	}
	reflection := reflect(t, addr) // tries v1, then v1alpha
	_, err := reflection.ListServices()
	served["reflection"] = rpcServed(t, err)
	_, _ = reflection.Close()
	return served
}

// R53, R59
func TestOpsEndpointsAreOnlyOnOpsListener(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	for name, served := range n.opsEndpointsAt(t, n.opsAddr()) {
		require.True(t, served, name)
	}
	for name, served := range n.opsEndpointsAt(t, n.PublicAddr()) {
		requireGuard(t, !served, "the users' listener does not serve "+name)
	}
}

// R57: the node must not serve /debug/pprof/cmdline, because the command-line flags may contain secrets.
func TestOpsListenerHidesCommandLine(t *testing.T) {
	t.Parallel()
	require.Equal(t, http.StatusNotFound, statusCode(t, "http://"+startNode(t, "n1").opsAddr()+"/debug/pprof/cmdline"))
}

// R53, R59
func TestHealthCheckOnBothListenersDoesNotEchoServiceName(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	for _, addr := range []string{n.PublicAddr(), n.opsAddr()} {
		require.Equal(t, http.StatusOK, statusCode(t, "http://"+addr+"/healthz"))
		for name, client := range protocolClients[healthv1.HealthCheckRequest, healthv1.HealthCheckResponse](t, addr, healthv1.Health_Check_FullMethodName) {
			_, err := client.CallUnary(t.Context(), connect.NewRequest(&healthv1.HealthCheckRequest{}))
			require.NoError(t, err, name)
			for length, want := range map[int]connect.Code{100: connect.CodeNotFound, 60_000: connect.CodeResourceExhausted} {
				_, err = client.CallUnary(t.Context(), connect.NewRequest(&healthv1.HealthCheckRequest{Service: strings.Repeat("z", length)}))
				require.NotContains(t, requireCode(t, want, err).Message(), "zz", name)
			}
		}
	}
}

// R57
func TestRouteWithPercentEncodedNameIsNotFound(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	both := []restCall{
		{Method: http.MethodGet, Path: "/%68ealthz"},
		{Method: http.MethodGet, Path: "/healthz%2Fwrites"},
		{Method: http.MethodGet, Path: "/%761/videos/cat/reaction"},
		{Method: http.MethodGet, Path: "/v1/%76ideos/cat/reaction"},
		{Method: http.MethodGet, Path: "/v1/videos/a|b/%72eaction"}, // see rawPath
		{Method: http.MethodPost, Path: "/v1/reactions%3AbatchGet", Body: `{"videoIds":["cat"]}`},
		{Method: http.MethodPost, Path: "/grpc.health.v1.Health/%43heck", Body: `{}`},
	}
	ops := append([]restCall{
		{Method: http.MethodGet, Path: "/%6detrics"},
		{Method: http.MethodGet, Path: "/debug/pprof/%68eap"},
		{Method: http.MethodPut, Path: "/v1/videos/cat/%73tate", Body: `{"state":"ACTIVE"}`},
	}, both...)
	for addr, calls := range map[string][]restCall{n.PublicAddr(): both, n.opsAddr(): ops} {
		for _, call := range calls {
			requireGuard(t, !n.restServed(t, addr, call), call.Path+" is not found")
		}
		for _, procedure := range []string{"/likewise.v1.ReactionService/%47etCounts", "/likewise%2Ev1.ReactionService/GetCounts"} {
			for name, client := range protocolClients[likewisev1.GetCountsRequest, likewisev1.GetCountsResponse](t, addr, procedure) {
				_, err := client.CallUnary(t.Context(), connect.NewRequest(&likewisev1.GetCountsRequest{VideoId: "cat"}))
				requireGuard(t, !rpcServed(t, err), procedure+" is not found over "+name)
			}
		}
	}
}
