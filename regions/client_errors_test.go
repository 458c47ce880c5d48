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
	"time"

	"github.com/stretchr/testify/require"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/api"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// jsonRequests returns one request each for REST, Connect and gRPC. The REST request
// has the given target and body.
func jsonRequests(procedure, message string, rest rawRequest) []rawRequest {
	route, p := endpoint{procedure: procedure}, payload{codec: "json", data: message}
	rest.header = http.Header{"Content-Type": {"application/json"}}
	return []rawRequest{rest, p.request(route, "Connect"), p.request(route, "gRPC")}
}

// R59
func TestForwardedWriteRaisesAlarmOnlyForDatabaseFaults(t *testing.T) {
	t.Parallel()
	c := startCluster(t, oneRegion)
	c.home.store.BeforeSet = func(ctx context.Context, set storage.Set) error {
		switch set.Desired {
		case storage.Like:
			return testkit.Hang(ctx, set)
		case storage.Dislike:
			return storage.ErrOutcomeUnknown // a lost COMMIT
		default:
			return nil
		}
	}
	send := func(reaction, seconds string) answer {
		return c.front.rest(t, restCall{
			Method: http.MethodPut, Path: "/v1/videos/cat/reaction", Body: `{"reaction":"` + reaction + `"}`,
			Header: map[string]string{"Authorization": "Bearer " + mint(t, c.user), "X-Server-Timeout": seconds},
		})
	}
	require.Equal(t, http.StatusOK, send("NONE", "").Status, "the first write opens the connection")

	// On an overloaded machine, the timeout can expire before the write reaches the home node.
	var late answer
	before := c.home.store.Sets.Load()
	for range 10 {
		late = send("LIKE", "0.85")
		if c.home.store.Sets.Load() > before {
			break
		}
	}
	requireProblem(t, late, http.StatusServiceUnavailable, "outcome-unknown")
	eventually(t, func() bool { return c.home.logs.FilterMessage("items of a batch failed").Len() > 0 }, 10*time.Second, time.Millisecond)
	requireNoAlarm(t, c.front)
	requireNoAlarm(t, c.home)

	eventually(t, func() bool {
		send("DISLIKE", "")
		return len(alertCodes(t, c.home)) > 0
	}, 10*time.Second, 100*time.Millisecond)
	require.NotEmpty(t, alertCodes(t, c.front))
}

// R59
func TestSlowBodyRaisesNoAlarm(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	for _, r := range jsonRequests(setProcedure, "", rawRequest{method: http.MethodPut, target: "/v1/videos/cat/reaction"}) {
		// This reader stands for a body that exceeds the server's read timeout of 35 s.
		req := httptest.NewRequest(r.method, r.target, io.NopCloser(iotest.ErrReader(os.ErrDeadlineExceeded)))
		req.Header, req.ProtoMajor = r.header, 2
		w := httptest.NewRecorder()
		n.front.Handler.ServeHTTP(w, req)
		require.Contains(t, fmt.Sprint(w.Header(), w.Body), "did not arrive in time")
	}
	requireNoAlarm(t, n)
}

// R59
func TestConsistencyTokenFromTheFutureGetsStrongRead(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	n.store.Follower = &testkit.Follower{Lag: time.Second}
	token := api.FormatConsistencyToken(time.Now().AddDate(100, 0, 0))
	for i, r := range jsonRequests(likewisev1connect.ReactionServiceGetCountsProcedure, `{"videoId":"cat","consistencyToken":"`+token+`"}`,
		rawRequest{method: http.MethodGet, target: "/v1/videos/cat/reaction-counts?consistencyToken=" + token}) {
		n.store.DB.Set(storage.Set{Video: "cat", User: storage.UserID(fmt.Sprint("user", i)), Desired: storage.Like})
		require.Regexp(t, fmt.Sprintf(`"likes": ?"%d".*"WRITER"`, i+1), r.serve(n.front.Handler).Body.String())
		require.EqualValues(t, i+1, n.store.CountsFrom[storage.Primary].Load())
	}
	requireNoAlarm(t, n)
}
