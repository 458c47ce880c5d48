package nodetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"

	"likewise/e2e/harness/apiclient"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

func (n *node) opsAddr() string { return n.cfg.OpsListener.Addr().String() }

// addrOf returns the address of the listener that serves the URL path [target]: the operators' listener for metrics,
// AdminService and ChangeService, and otherwise the users' listener.
func (n *node) addrOf(target string) string {
	path, _, _ := strings.Cut(target, "?")
	if regexp.MustCompile(`^/metrics$|^/debug/status$|/state$|^/v1/users/|^/v1/videos/.*/reactions$|^/v1/changes$|\.(Admin|Change)Service`).MatchString(path) {
		return n.opsAddr()
	}
	return n.PublicAddr()
}

func opsToken(t *testing.T) string {
	t.Helper()
	return mintClaims(t, auth.Claims{Subject: "ops", Scopes: []string{auth.ScopeAdmin, auth.ScopeChanges}})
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
	call.Addr, call.Header = addr, map[string]string{"Authorization": "Bearer " + opsToken(t)}
	got := n.rest(t, call)
	require.Contains(t, []int{http.StatusOK, http.StatusNotFound}, got.Status, "%s: %s", call.Path, got.Raw)
	return got.Status == http.StatusOK
}

// opsEndpointsAt calls each endpoint that is meant only for operators, such as /metrics, at addr. It reports, by
// endpoint, whether addr serves the endpoint.
func (n *node) opsEndpointsAt(t *testing.T, addr string) map[string]bool {
	t.Helper()
	served := make(map[string]bool)
	for _, path := range []string{"/metrics", "/v1/changes?start=NOW", "/console/", "/debug/routes", "/debug/status", "/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/profile?seconds=1", "/debug/pprof/trace?seconds=0.01"} {
		served[path] = n.restServed(t, addr, restCall{Method: http.MethodGet, Path: path})
	}
	served["AdminService over REST"] = n.restServed(t, addr, restCall{Method: http.MethodPut, Path: "/v1/videos/cat/state", Body: `{"state":"DISABLED"}`})
	for _, client := range apiclient.RPC(t) {
		for _, message := range []proto.Message{toState(likewisev1.VideoState_DISABLED), &likewisev1.ListChangesRequest{Start: likewisev1.Start_NOW}} {
			_, err := client.Send(t.Context(), apiclient.At(addr), apiclient.NewRequest(opsToken(t), message))
			served[fmt.Sprintf("%T over %s", message, client.Name)] = rpcServed(t, err)
		}
	}

	watch, err := healthv1.NewHealthClient(dialGRPC(t, addr)).Watch(t.Context(), &healthv1.HealthCheckRequest{})
	require.NoError(t, err)
	_, err = watch.Recv()
	served["Health/Watch"] = err == nil

	reflection := reflect(t, addr) // tries v1, then v1alpha
	_, err = reflection.ListServices()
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

	for _, method := range rpc.MethodsOf(likewisev1.File_likewise_v1_admin_proto) {
		status, _ := curl(t, "http://"+n.PublicAddr()+rpc.ProcedureOf(method), `{}`, nil)
		requireGuard(t, status == http.StatusNotFound, "the users' listener does not serve "+rpc.ProcedureOf(method))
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
		for _, client := range apiclient.RPC(t) {
			check := func(service string) error {
				_, err := client.Send(t.Context(), apiclient.At(addr), apiclient.NewRequest("", &healthv1.HealthCheckRequest{Service: service}))
				return err
			}
			require.NoError(t, check(""), client.Name)
			for length, want := range map[int]connect.Code{100: connect.CodeNotFound, 60_000: connect.CodeResourceExhausted} {
				require.NotContains(t, requireCode(t, want, check(strings.Repeat("z", length))).Message(), "zz", client.Name)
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
		{Method: http.MethodPost, Path: "/likewise.v1.ReactionService/%47etCounts", Body: `{"videoId":"cat"}`},
		{Method: http.MethodPost, Path: "/likewise%2Ev1.ReactionService/GetCounts", Body: `{"videoId":"cat"}`},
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
	}
}

// R53: a lock or a revoked privilege can fail all writes, while the heartbeat succeeds.
func TestStatusNamesFailingCalls(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.BeforeSet = func(context.Context, storage.Set) error { return errors.New("broken") }
		for range 5 {
			require.NotContains(t, page(t, n.url("/debug/status")), "calls keep failing")
			_, err := n.as(t, "alice").SetReaction(t.Context(), like("cat"))
			require.Error(t, err)
			<-time.After(time.Second)
		}
		require.Contains(t, page(t, n.url("/debug/status")), "n1: calls keep failing")
		<-time.After(10 * time.Second)
		require.NotContains(t, page(t, n.url("/debug/status")), "calls keep failing")
	})
}
