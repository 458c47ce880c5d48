package gateway

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// R59
func TestTrailerFrameDoesNotReachConnect(t *testing.T) {
	t.Parallel()
	for contentType, flags := range map[string]string{"application/grpc-web": "\x80", "application/connect+json": "\x02"} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(flags+"\x00\x00\x00\x02{}"))
		r.Header.Set("Content-Type", contentType)
		limitEcho(r)

		_, err := io.ReadAll(r.Body)
		require.ErrorContains(t, err, "no trailers", contentType)
	}
}
