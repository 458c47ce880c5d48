package nodetest

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/api"
	"likewise/regions/internal/gateway"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// These tests cover a node behind HTTP caches, reverse proxies and load balancers, with browsers as clients.

const (
	catReaction = "/v1/videos/cat/reaction"
	catCounts   = "/v1/videos/cat/reaction-counts"
	batchCounts = "/v1/reaction-counts:batchGet"
	siteOrigin  = "https://app.example"
)

func cacheForOneSecond(cfg *Config, _ *Deps) {
	cfg.HTTP.CountsMaxAge, cfg.HTTP.CORSOrigins = time.Second, []string{siteOrigin}
}

// R16
func TestPublicCountsAreCacheable(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", cacheForOneSecond)
	n.store.DB.SetVideoState("gone", storage.VideoDeleted)
	for i, path := range []string{
		catCounts,
		batchCounts + "?videoIds=cat&videoIds=gone",
		batchCounts + "?videoIds=cat" + strings.Repeat("&videoIds="+strings.Repeat("a", 128), rpc.MaxBatch-1),
		likewisev1connect.ReactionServiceGetCountsProcedure + "?encoding=json&message=" + url.QueryEscape(`{"videoId":"cat"}`),
	} {
		get := func(etag string) answer {
			got := n.rest(t, restCall{Method: http.MethodGet, Path: path, Header: map[string]string{"Origin": siteOrigin, "If-None-Match": etag}})
			require.Equal(t, []string{"public, max-age=1, stale-while-revalidate=2"}, got.Header.Values("Cache-Control"), got.Raw)
			require.Equal(t, []string{"*"}, got.Header.Values("Access-Control-Allow-Origin"))
			require.Equal(t, []string{"Accept-Encoding"}, got.Header.Values("Vary"))
			return got
		}
		etag := get("").Header.Get("ETag")
		require.Regexp(t, `^W/"\w+"$`, etag)

		n.rest(t, restCall{Method: http.MethodGet, Path: catCounts + "?maxStaleness=0s"})
		require.Equal(t, etag, get("").Header.Get("ETag"), "a newer as-of time alone must not change the ETag")
		if strings.HasPrefix(path, "/v1/") {
			require.Equal(t, http.StatusNotModified, get(etag).Status)
		}

		_, err := n.as(t, storage.UserID(fmt.Sprint("user", i))).SetReaction(t.Context(), like("cat"))
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, get(etag).Status)
		require.NotEqual(t, etag, get("").Header.Get("ETag"))
	}
}

// R16
func TestResponsesOtherThanPublicCountsAreNotCacheable(t *testing.T) {
	t.Parallel()
	requireNoStore := func(n *node, call restCall) {
		got := n.rest(t, call)
		require.Equal(t, []string{"private, no-store"}, got.Header.Values("Cache-Control"), call.Path)
		require.Empty(t, got.Header.Get("Access-Control-Allow-Origin"), call.Path)
	}
	n := startNode(t, "n1", cacheForOneSecond)
	n.store.DB.SetVideoState("gone", storage.VideoDeleted)
	for _, path := range []string{
		catReaction, catCounts + "?maxStaleness=60s", catCounts + "?consistencyToken=" + api.FormatConsistencyToken(time.Now()),
		batchCounts + "?videoIds=cat&maxStaleness=60s", batchCounts, "/v1/videos/gone/reaction-counts",
		"/healthz", "/nowhere", catCounts + "?" + strings.Repeat("a", gateway.MaxHeaderBytes),
	} {
		requireNoStore(n, restCall{Method: http.MethodGet, Path: path})
	}
	requireNoStore(n, restCall{Method: http.MethodPut, Path: catReaction, Body: `{"reaction":"LIKE"}`})
	requireNoStore(n, restCall{Method: http.MethodPost, Path: batchCounts, Body: `{"videoIds":["cat"]}`})
	n.store.Down.Store(true)
	requireNoStore(n, restCall{Method: http.MethodGet, Path: batchCounts + "?videoIds=cat&videoIds=uncached"})

	private := startNode(t, "private", cacheForOneSecond, func(cfg *Config, _ *Deps) { cfg.PrivateCounts = true })
	requireNoStore(private, restCall{Method: http.MethodGet, Path: catCounts})
	requireNoStore(startNode(t, "caching-off"), restCall{Method: http.MethodGet, Path: catCounts})
}

// R11
func TestBatchGetCountsKeepsIDsFromQueryStringUnchangedAndInOrder(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	get := func(query string) answer {
		return n.rest(t, restCall{Method: http.MethodGet, Path: batchCounts + "?" + query})
	}
	require.Regexp(t, `"b,c".*"a\+\|".*"b,c"`, get("videoIds=b,c&video_ids=a%2B%7C&videoIds=b,c").Raw)
	for _, query := range []string{"", "videoIds=", strings.Repeat("videoIds=a&", rpc.MaxBatch+1)} {
		requireProblem(t, get(query), http.StatusBadRequest, "invalid-request")
	}
}

// R10: a proxy that compresses responses turns the ETag "1" into W/"1" or "1-gzip". When a client sends such an ETag
// back, the node must still read it as version 1.
func TestETagRewrittenByCompressingProxyStillMatchesReactionVersion(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	put := func(etag string) int {
		return n.rest(t, restCall{Method: http.MethodPut, Path: catReaction, Body: `{"reaction":"LIKE"}`, Header: map[string]string{"If-Match": etag}}).Status
	}
	require.Equal(t, http.StatusOK, put(""))
	for _, form := range []string{`W/"%d"`, `"%d-gzip"`, `W/"%d-br"`} {
		require.Equal(t, http.StatusOK, put(fmt.Sprintf(form, 1)), form)
		require.Equal(t, http.StatusPreconditionFailed, put(fmt.Sprintf(form, 2)), form)
		read := restCall{Method: http.MethodGet, Path: catReaction, Header: map[string]string{"If-None-Match": fmt.Sprintf(form, 1)}}
		require.Equal(t, http.StatusNotModified, n.rest(t, read).Status, form)
	}
}

// R12
func TestGRPCOverHTTP1IsRefusedBeforeTheWrite(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	send := func(contentType string) answer {
		return n.rest(t, restCall{Method: http.MethodPost, Path: setProcedure, Body: testkit.GRPCFrame(0, "\x0a\x03cat\x10\x02"), Header: map[string]string{"Content-Type": contentType}})
	}
	for _, contentType := range []string{"application/grpc", "application/grpc+proto", "Application/GRPC"} {
		got := send(contentType)
		require.Equal(t, http.StatusHTTPVersionNotSupported, got.Status)
		require.Regexp(t, "grpc_pass.*Connect or gRPC-Web", got.Raw)
	}
	require.Zero(t, n.store.Sets.Load())
	requireNoAlarm(t, n)
	send("application/grpc-web")
	require.EqualValues(t, 1, n.store.Sets.Load())
}

func TestRefusedOriginIsLoggedOnce(t *testing.T) {
	t.Parallel()
	for _, n := range []*node{startNode(t, "no-origins"), startNode(t, "one-origin", cacheForOneSecond)} {
		send := func(method, origin string) int {
			header := map[string]string{"Origin": origin, "Access-Control-Request-Method": "PUT"}
			if origin == "https://same-origin.example" {
				header["Sec-Fetch-Site"] = "same-origin" // as a browser does
			}
			n.rest(t, restCall{Method: method, Path: catReaction, Header: header})
			return n.logs.FilterMessageSnippet("--cors-origins").Len()
		}
		require.Zero(t, send(http.MethodPut, "https://same-origin.example"))
		require.Equal(t, 1, send(http.MethodOptions, "https://other.example"))
		require.Equal(t, 1, send(http.MethodGet, "https://other.example"))
		for i := range 200 {
			require.LessOrEqual(t, send(http.MethodOptions, fmt.Sprintf("https://%d.example", i)), 100)
		}
	}
}

// R3
func TestWriteRepeatedAtAnotherNodeReturnsCountsThatIncludeTheWrite(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"", "retry"} {
		first := startNode(t, "n1")
		second := startNode(t, "n2", withDatabase(first.store.DB))
		_, err := second.as(t, "alice").GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cat"}) // the second node now caches 0 likes
		require.NoError(t, err)
		for _, n := range []*node{first, second} {
			reply, err := n.as(t, "alice").SetReaction(t.Context(), withKey(like("cat"), key))
			require.NoError(t, err)
			require.EqualValues(t, 1, reply.GetCounts().GetLikes())
			require.True(t, reply.GetCountsIncludeChange())
		}
	}
}
