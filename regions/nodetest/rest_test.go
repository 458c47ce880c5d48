package nodetest

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// R12
func TestREST(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		const path = "/v1/videos/cat/reaction"
		requireOK := func(method, path, body string) answer {
			got := n.rest(t, restCall{Method: method, Path: path, Body: body})
			require.Equal(t, http.StatusOK, got.Status, got.Raw)
			require.Equal(t, "application/json", got.Header.Get("Content-Type"))
			return got
		}

		got := requireOK(http.MethodPut, path, `{"reaction":"LIKE"}`)
		require.Subset(t, got.Body, map[string]any{"reaction": "LIKE", "version": "1"})
		require.Subset(t, got.Body["counts"], map[string]any{"likes": "1", "dislikes": "0"}, "JSON includes zero values")
		require.Equal(t, `"1"`, got.Header.Get("ETag"))

		require.Equal(t, map[string]any{"reaction": "LIKE", "version": "1"}, requireOK(http.MethodGet, path, "").Body)
		require.Equal(t, "LIKE", requireOK(http.MethodPost, "/v1/votes", `{"content_id":"cat","action":"dislike"}`).Body["previousReaction"])
		require.Len(t, requireOK(http.MethodPost, "/v1/reactions:batchGet", `{"videoIds":["cat","dog","cat"]}`).Body["outcomes"], 3)
		require.Equal(t, http.StatusOK, statusCode(t, n.url("/v1/videos/cat/reaction-counts?maxStaleness=0.5s")), "counts need no token")

		require.Equal(t, "NONE", requireOK(http.MethodDelete, path+"?expectedVersion=2", "").Body["reaction"])
		require.Equal(t, storage.State{Version: 3}, n.store.DB.State("cat", "alice"))

		got = n.rest(t, restCall{Method: http.MethodOptions, Path: path})
		require.Equal(t, http.StatusNoContent, got.Status)
		require.Equal(t, "DELETE, GET, PUT, HEAD, OPTIONS", got.Header.Get("Allow"))
	})
}

func TestRESTReadReturns304IfETagMatches(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.DB.Set(storage.Set{Video: "cat", User: "alice", Desired: storage.Like})
		for ifNoneMatch, status := range map[string]int{`"1"`: 304, `W/"1"`: 304, `"0", "1"`: 304, `*`: 304, `"2"`: 200, `1`: 200, ``: 200} {
			for _, method := range []string{http.MethodGet, http.MethodHead} {
				got := n.rest(t, restCall{Method: method, Path: "/v1/videos/cat/reaction", Header: map[string]string{"If-None-Match": ifNoneMatch}})
				require.Equal(t, status, got.Status, ifNoneMatch)
				require.Equal(t, `"1"`, got.Header.Get("ETag"))
				require.Equal(t, status == http.StatusNotModified || method == http.MethodHead, got.Raw == "")
				require.Equal(t, "private, no-store", got.Header.Get("Cache-Control"), "another user can have the same URL and ETag")
			}
		}
	})
}

// This test covers the REST errors that only a whole node can produce, because they involve a token, a service or a
// connection. The tests of package gateway cover the other REST errors.
func TestRESTRejectsBadRequestsBeforeTheyReachTheStore(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		put := func(body, name, value string) restCall {
			return restCall{Method: http.MethodPut, Path: "/v1/videos/cat/reaction", Body: body, Header: map[string]string{name: value}}
		}
		for _, tt := range []struct {
			call         restCall
			status       int
			slug, detail string
		}{
			{put(`{"reaction":"LIKE"}`, "Authorization", ""), 401, "unauthenticated", "token"},
			{put(`{"reaction":"LIKE"}`, "X-Server-Timeout", "0"), 504, "deadline-exceeded", "deadline"},
			{put(strings.Repeat(" ", 200<<10), "Accept", "*/*"), 413, "too-large", "larger than 16384 bytes"},
			{restCall{Method: http.MethodPut, Path: "/v1/videos/cat/state", Body: `{"state":"DISABLED"}`}, 403, "permission-denied", auth.ScopeAdmin},
			{restCall{Method: http.MethodGet, Path: "/v1/videos/cat/reaction-counts?consistencyToken=bogus"}, 400, "invalid-request", "consistency_token"},
		} {
			got := n.rest(t, tt.call)
			requireProblem(t, got, tt.status, tt.slug)
			require.Contains(t, got.Body["detail"], tt.detail)
			require.Equal(t, tt.status == http.StatusUnauthorized, got.Header.Get("WWW-Authenticate") == "Bearer")
		}
		require.Zero(t, n.store.Sets.Load())
	})
}

// R12: REST maps an error of the store to an HTTP status, headers, and fields of the JSON error document.
// The tests of package rpc cover every error.
func TestRESTMapsStoreErrorsToErrorResponses(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		for _, tt := range []struct {
			err     error
			status  int
			slug    string
			members map[string]any
			header  map[string]string
		}{
			{
				&storage.VersionMismatchError{Current: storage.State{Reaction: storage.Dislike, Version: 1<<53 + 1}}, 412, "version-mismatch",
				map[string]any{"reaction": "DISLIKE", "version": "9007199254740993", "code": "failed_precondition"},
				map[string]string{"ETag": `"9007199254740993"`},
			},
			{&storage.VideoStateError{State: storage.VideoDisabled}, 409, "video-not-active", map[string]any{"state": "DISABLED"}, nil},
			{&storage.OverloadedError{RetryAfter: 1500 * time.Millisecond}, 429, "overloaded", nil, map[string]string{"Retry-After": "2"}},
			{storage.ErrOutcomeUnknown, 503, "outcome-unknown", map[string]any{"code": "unavailable"}, nil},
			{context.DeadlineExceeded, 504, "deadline-exceeded", nil, nil},
			{testkit.ErrDatabaseDown, 500, "internal", map[string]any{"code": "internal"}, nil},
		} {
			n.fail(tt.err)
			got := n.rest(t, restCall{Method: http.MethodPut, Path: "/v1/videos/cat/reaction", Body: `{"reaction":"LIKE"}`})
			requireProblem(t, got, tt.status, tt.slug)
			require.Subset(t, got.Body, tt.members)
			for name, want := range tt.header {
				require.Equal(t, want, got.Header.Get(name), name)
			}
			require.NotContains(t, got.Raw, "10.0.0.1", "the response reveals the database's address")
		}
	})
}

// fail makes every call to the node's store return err. The test must run in fake time.
func (n *node) fail(err error) {
	synctest.Wait() // a background load of counts may still read the hooks
	n.store.BeforeSet = func(context.Context, storage.Set) error { return err }
	n.store.BeforeGet = func(context.Context) error { return err }
	n.store.BeforeCount = func(context.Context) error { return err }
	n.store.BeforeState = func(context.Context) error { return err }
}
