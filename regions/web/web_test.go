package web

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// R61
func TestScriptsTogetherAreBelow13KilobytesAfterGzip(t *testing.T) {
	t.Parallel()
	size := 0
	for _, handler := range []http.Handler{Loader(), Module()} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		request.Header = http.Header{"Accept-Encoding": {"br, gzip"}, "Range": {"bytes=0-0,0-0"}}
		response := httptest.NewRecorder()

		handler.ServeHTTP(response, request)
		require.Equal(t, http.StatusOK, response.Code)
		require.Equal(t, "gzip", response.Header().Get("Content-Encoding"))
		size += response.Body.Len()
	}
	require.Less(t, size, 13_000)
}

// R61
func TestScriptIsPublicAndRevalidatedByETag(t *testing.T) {
	t.Parallel()
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/likewise.js", nil)
	for _, status := range []int{http.StatusOK, http.StatusNotModified} {
		response := httptest.NewRecorder()
		Loader().ServeHTTP(response, request)
		require.Equal(t, status, response.Code)
		require.Equal(t, "*", response.Header().Get("Access-Control-Allow-Origin"))
		require.Equal(t, "public, max-age=300", response.Header().Get("Cache-Control"))
		request.Header.Set("If-None-Match", response.Header().Get("ETag"))
	}
}
