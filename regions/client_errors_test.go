package regions

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/api"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// jsonRequests returns one JSON request each for REST, Connect and gRPC. The Connect and gRPC requests send the given
// message to the given procedure. The REST request is the parameter rest, with a JSON content type.
func jsonRequests(procedure, message string, rest rawRequest) []rawRequest {
	route, p := endpoint{procedure: procedure}, payload{codec: "json", data: message}
	rest.header = http.Header{"Content-Type": {"application/json"}}
	return []rawRequest{rest, p.request(route, "Connect"), p.request(route, "gRPC")}
}

// R59
func TestSlowRequestBodyRaisesNoAlert(t *testing.T) {
	t.Parallel()
	n := newIdleNode(t)
	for _, r := range jsonRequests(setProcedure, "", rawRequest{method: http.MethodPut, target: "/v1/videos/cat/reaction"}) {
		// This reader fails at once with a timeout. It simulates a client that needs longer to send its body than the
		// server's read timeout of 35 s.
		req := httptest.NewRequest(r.method, r.target, io.NopCloser(iotest.ErrReader(os.ErrDeadlineExceeded)))
		req.Header, req.ProtoMajor = r.header, 2
		w := httptest.NewRecorder()
		n.publicHTTP.Handler.ServeHTTP(w, req)
		require.Contains(t, fmt.Sprint(w.Header(), w.Body), "did not arrive in time")
	}
	requireNoAlarm(t, n)
}

// R59
func TestConsistencyTokenWithFutureTimeMakesNodeReadFromPrimary(t *testing.T) {
	t.Parallel()
	n := newIdleNode(t)
	n.store.Follower = &testkit.Follower{Lag: time.Second}
	token := api.FormatConsistencyToken(time.Now().AddDate(100, 0, 0))
	for i, r := range jsonRequests(likewisev1connect.ReactionServiceGetCountsProcedure, `{"videoId":"cat","consistencyToken":"`+token+`"}`,
		rawRequest{method: http.MethodGet, target: "/v1/videos/cat/reaction-counts?consistencyToken=" + token}) {
		n.store.DB.Set(storage.Set{Video: "cat", User: storage.UserID(fmt.Sprint("user", i)), Desired: storage.Like})
		require.Regexp(t, fmt.Sprintf(`"likes": ?"%d".*"PRIMARY"`, i+1), r.serve(n.publicHTTP.Handler).Body.String())
		require.EqualValues(t, i+1, n.store.CountsFrom[storage.Primary].Load())
	}
	requireNoAlarm(t, n)
}

// R59
func TestMissedDeadlineRaisesAlertOnlyIfClientTimeoutWasLong(t *testing.T) {
	t.Parallel()
	const batch = `{"videoIds":["cat"]}`
	for name, requests := range map[string][]rawRequest{
		"write": jsonRequests(setProcedure, `{"videoId":"cat","reaction":"LIKE"}`,
			rawRequest{method: http.MethodPut, target: "/v1/videos/cat/reaction", body: `{"reaction":"LIKE"}`}),
		"counts": jsonRequests(likewisev1connect.ReactionServiceGetCountsProcedure, `{"videoId":"cat"}`,
			rawRequest{method: http.MethodGet, target: "/v1/videos/cat/reaction-counts"}),
		"batch": jsonRequests(likewisev1connect.ReactionServiceBatchGetCountsProcedure, batch,
			rawRequest{method: http.MethodPost, target: "/v1/reaction-counts:batchGet", body: batch}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newIdleNode(t)
				n.store.BeforeSet = testkit.Hang
				n.store.BeforeCount = func(context.Context) error {
					<-t.Context().Done()
					return nil
				}
				send := func(r rawRequest, millis int) {
					r.header.Set("Authorization", "Bearer "+mintClaims(t, auth.Claims{Subject: "alice"}))
					r.header.Set("X-Server-Timeout", fmt.Sprint(float64(millis)/1000))
					r.header.Set("Connect-Timeout-Ms", fmt.Sprint(millis))
					r.header.Set("Grpc-Timeout", fmt.Sprint(millis, "m"))
					r.serve(n.publicHTTP.Handler)
				}
				for _, r := range requests {
					for _, millis := range []int{0, 1, 30} {
						send(r, millis)
					}
				}
				requireNoAlarm(t, n)

				send(requests[0], 1500)
				require.Regexp(t, alertCodes, n.metrics())
				require.Equal(t, 1, n.logs.FilterLevelExact(zap.WarnLevel).Len())
			})
		})
	}
}

// R59
func TestDemandForNewerCountsThanProjectionHasRaisesNoAlert(t *testing.T) {
	t.Parallel()
	futureToken := api.FormatConsistencyToken(time.Now().AddDate(100, 0, 0))
	for _, lag := range []time.Duration{2 * time.Second, time.Minute} { // a call waits only for the smaller lag
		t.Run(lag.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newIdleNode(t)
				n.store.ProjectionLag = lag
				for _, path := range []string{"/v1/videos/cat/reaction-counts?", "/v1/reaction-counts:batchGet?videoIds=cat&"} {
					for _, demand := range []string{"maxStaleness=0s", "consistencyToken=" + futureToken} {
						for _, seconds := range []string{"0.1", "1", "2"} {
							r := rawRequest{method: http.MethodGet, target: path + demand, header: http.Header{"X-Server-Timeout": {seconds}}}
							require.Contains(t, r.serve(n.publicHTTP.Handler).Body.String(), "counts this fresh are not available")
						}
					}
				}
				requireNoAlarm(t, n)
				require.Contains(t, n.metrics(), `code="projection_lag"`)
			})
		})
	}
}

// R53
func TestRequestIDIsInEveryKindOfErrorReply(t *testing.T) {
	t.Parallel()
	handler := newIdleNode(t).publicHTTP.Handler
	contentType := func(name string) http.Header { return http.Header{"Content-Type": {name}} }
	for name, r := range map[string]rawRequest{
		"REST without a token":      {http.MethodGet, "/v1/videos/cat/reaction", "", http.Header{}},
		"REST with an unknown path": {http.MethodGet, "/v1/nothing", "", http.Header{}},
		"SSE without videos":        {http.MethodGet, "/v1/reaction-counts:watch", "", http.Header{}},
		"page with a wrong method":  {http.MethodPut, "/healthz", "", http.Header{}},
		"Connect without a token":   {http.MethodPost, setProcedure, "{}", contentType("application/json")},
		"Connect with a wrong type": {http.MethodPost, setProcedure, "{}", contentType("text/plain")},
		"gRPC without a token":      {http.MethodPost, setProcedure, testkit.GRPCFrame(0, ""), contentType("application/grpc")},
		"gRPC with a broken frame":  {http.MethodPost, setProcedure, "x", contentType("application/grpc")},
		"gRPC with an unknown path": {http.MethodPost, "/nothing", "", contentType("application/grpc")},
	} {
		w := r.serve(handler)
		response := w.Result()
		ids := append(response.Header.Values(rpc.RequestIDHeader), response.Trailer.Values(rpc.RequestIDHeader)...)
		require.Len(t, ids, 1, name)
		require.Regexp(t, "^[0-9a-f]{32}$", ids[0], name)
		if response.Header.Get("Content-Type") == "application/problem+json" {
			require.Contains(t, w.Body.String(), `"requestId":"`+ids[0], name)
		}
	}
	w := rawRequest{http.MethodGet, "/v1/reaction-counts:batchGet?videoIds=cat", "", http.Header{}}.serve(handler)
	require.Equal(t, http.StatusOK, w.Code)
	require.Empty(t, w.Header().Values(rpc.RequestIDHeader), "a cache could serve this reply to other clients")
}
