package regions

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// The farewell is the answer to a call that was on its way, in every form of a
// call over HTTP/1.1 that knows errors.
func TestTheFarewellSaysThatNothingWasBegun(t *testing.T) {
	t.Parallel()
	leaving := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err == nil {
			_, _ = conn.Write(farewell())
			_ = conn.Close()
		}
	}))
	defer leaving.Close()
	for name, form := range map[string][]connect.ClientOption{"protobuf": nil, "JSON": {connect.WithProtoJSON()}} {
		client := likewisev1connect.NewReactionServiceClient(leaving.Client(), leaving.URL, form...)
		_, err := client.SetReaction(t.Context(), like("cat"))
		again := detailOf[*likewisev1.RetryAfter](t, requireCode(t, connect.CodeUnavailable, err))
		require.Equal(t, retrySoon, again.GetDelay().AsDuration(), name)
	}
}
