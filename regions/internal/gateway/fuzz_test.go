package gateway

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
)

// requireSuccessOrClientError fails for a redirect, a server error, and an error that is not JSON.
func requireSuccessOrClientError(t *testing.T, got response) {
	t.Helper()
	require.Contains(t, []int{2, 4}, got.status/100, got.body)
	if got.status >= http.StatusBadRequest {
		require.NotNil(t, got.json, got.body)
		require.NotContains(t, got.body, "proto:")
	}
}

// R12, R13: the service receives only the video that the path names, decoded exactly once.
func FuzzRESTPath(f *testing.F) {
	g := newTestGateway()
	for _, id := range []string{
		"cat", "..", ".", "%2e%2e", "%2E.", "a%2Fb", "a%252Fb", "a%00b", "%", "%zz", "%ff", "%C0%80", "a:b", ":", "a;b", "a?b", "a#b", "", "%20", "+",
		"-._~:@+=,|", "*", "**", "{video_id}", "%7Bvideo_id%7D", "a%61", "%2561", "%25", "%F0%9F%90%88", "a/b", "a//b", "/", "\\", "%5c", strings.Repeat("a", 256),
	} {
		f.Add("/v1/videos/" + id + "/reaction")
	}
	for _, path := range []string{
		"/", "", "//", "/v1", "/v1/", "/v1//videos/cat/reaction", "//v1/videos/cat/reaction", "/v1/videos/cat/reaction/", "/v1/videos/cat/reaction:x",
		"/v1/votes", "/v1/reactions:batchGet", "/v1/reactions%3AbatchGet", "/v1/videos/cat/state", "/v1/videos/cat/reaction-counts",
		"/v1/../v1/videos/cat/reaction", "/likewise.v1.ReactionService/SetReaction", "/likewise.v1.ReactionService/%53etReaction", "/healthz",
		"/v1/videos/cat/reaction?videoId=dog", "/v1/videos/cat/reaction?", "/v1/videos/cat/reaction?%zz", "/v1/videos/cat/reaction?a;b", "/%76%31/videos/cat/reaction",
	} {
		f.Add(path)
	}
	f.Fuzz(func(t *testing.T, target string) {
		parsed, err := url.ParseRequestURI(target)
		if err != nil || parsed.Host != "" || parsed.Opaque != "" {
			return // net/http rejects the target, or the target is for a proxy
		}
		for method, body := range map[string]string{http.MethodPut: likeBody, http.MethodDelete: ""} {
			r := request{method: method, target: "/", body: body}.build()
			r.URL, r.RequestURI = parsed, target
			got := g.serve(r)
			if got.status == http.StatusRequestHeaderFieldsTooLarge {
				return
			}
			requireSuccessOrClientError(t, got)
			received, ok := got.received.(interface{ GetVideoId() string })
			if !ok {
				continue
			}
			path, _, _ := strings.Cut(target, "?")
			segments := strings.Split(path, "/")
			require.Len(t, segments, 5)
			video, err := url.PathUnescape(segments[3])
			require.NoError(t, err)
			require.Equal(t, video, received.GetVideoId())
		}
	})
}

// R12: the service receives exactly the fields that encoding/json finds in the body, over REST and over Connect.
func FuzzJSON(f *testing.F) {
	g := newTestGateway()
	for _, body := range []string{
		`{"reaction":"LIKE"}`, `{"reaction":"DISLIKE","idempotencyKey":"k","expectedVersion":"7"}`, `{"reaction":1,"expected_version":7,"idempotency_key":"k"}`,
		`{"reaction":"like"}`, `{"reaction":"LIKE","reaction":"NONE"}`, `{"reaction":"LIKE","x":1}`, `{"reaction":"LIKE","videoId":"dog"}`, `{"reaction":"LIKE","userId":"bob"}`,
		`{"reaction":"LIKE","expectedVersion":1e2}`, `{"reaction":"LIKE","expectedVersion":"9223372036854775808"}`, `{"reaction":"LIKE","expectedVersion":9007199254740993}`,
		`{"reaction":"LIKE","expectedVersion":null}`, `{"reaction":null}`, `{"reaction":"\u004cIKE"}`, `{"\u0072eaction":"LIKE"}`, `{"reaction":"LIKE","idempotencyKey":"\ud800"}`,
		``, ` `, `{}`, `[]`, `null`, `"LIKE"`, `{"reaction":"LIKE"}{}`, `{"reaction":"LIKE"`, `{"reaction":["LIKE"]}`, `{"reaction":{}}`, "\xef\xbb\xbf{}", "{\"reaction\":\"\xff\"}",
		strings.Repeat("[", 10_001), strings.Repeat(`{"reaction":`, 5000), `{"reaction":"LIKE","expectedVersion":-0}`, `{"reaction":"LIKE","expectedVersion":"-1"}`, `{"reaction":2.0}`,
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		overREST := g.do(put(string(body)))
		requireSuccessOrClientError(t, overREST)
		if received, ok := overREST.received.(*likewisev1.SetReactionRequest); ok {
			requireSameFields(t, body, received)
		}
		overConnect := g.do(post(setProcedure, withVideo(string(body))).with("Content-Type", "application/json"))
		requireSuccessOrClientError(t, overConnect)
		requireReceived(t, overREST.received, overConnect)
	})
}

// withVideo adds the video's id to a JSON request body. REST takes the id from the path, but Connect needs
// it in the body.
func withVideo(body string) string {
	const whitespace = " \t\r\n"
	rest, isObject := strings.CutPrefix(strings.TrimLeft(body, whitespace), "{")
	switch {
	case !isObject:
		return body
	case strings.HasPrefix(strings.TrimLeft(rest, whitespace), "}"):
		return `{"videoId":"cat"` + rest
	default:
		return `{"videoId":"cat",` + rest
	}
}

// requireSameFields decodes body with encoding/json, and compares the result with received.
func requireSameFields(t *testing.T, body []byte, received *likewisev1.SetReactionRequest) {
	t.Helper()
	var members map[string]any
	dec := json.NewDecoder(bytes.NewReader(body))
	dec.UseNumber()
	require.NoError(t, dec.Decode(&members))
	_, err := dec.Token()
	require.ErrorIs(t, err, io.EOF)

	var key string
	var version any
	for name, value := range members {
		switch name {
		case "reaction":
		case "idempotencyKey", "idempotency_key":
			key, _ = value.(string)
		case "expectedVersion", "expected_version":
			version = value
		case "videoId", "video_id":
			require.Contains(t, []any{"", nil}, value)
		default:
			require.Fail(t, "the decoder ignored a field", name)
		}
	}
	require.Equal(t, "cat", received.GetVideoId())
	require.Equal(t, members["reaction"], received.GetReaction().String())
	require.Equal(t, key, received.GetIdempotencyKey())
	require.Equal(t, version != nil, received.ExpectedVersion != nil)
	if want, err := strconv.ParseInt(fmt.Sprint(version), 10, 64); err == nil { // skips notations such as 1e2
		require.Equal(t, want, received.GetExpectedVersion())
	}
}
