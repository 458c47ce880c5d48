//go:build faults

package regions

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/testkit"
)

// R59
func TestOnlyLongDeadlinesRaiseAlarms(t *testing.T) {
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
			n := startNode(t, "n1")
			n.store.BeforeSet = testkit.Hang
			n.store.BeforeCount = func(context.Context) error {
				<-t.Context().Done()
				return nil
			}
			send := func(r rawRequest, millis int) {
				r.header.Set("Authorization", "Bearer "+mint(t, "alice"))
				r.header.Set("X-Server-Timeout", fmt.Sprint(float64(millis)/1000))
				r.header.Set("Connect-Timeout-Ms", fmt.Sprint(millis))
				r.header.Set("Grpc-Timeout", fmt.Sprint(millis, "m"))
				r.serve(n.front.Handler)
			}
			for _, r := range requests {
				for _, millis := range []int{0, 1, 30} {
					send(r, millis)
				}
			}
			requireNoAlarm(t, n)

			send(requests[0], 1500)
			require.NotEmpty(t, alertCodes(t, n))
			require.Equal(t, 1, n.logs.FilterLevelExact(zap.WarnLevel).Len())
		})
	}
}
