package gateway

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
)

// R12, R13: a path names exactly one video, or is rejected.
func TestRESTPathNamesExactlyOneVideoOrIsRejected(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	putTo := func(path string) response { return g.do(request{method: http.MethodPut, target: path, body: likeBody}) }
	const punctuated = "-._~:@+=,|ABCxyz019"
	longest := strings.Repeat("a", 255)

	for segment, video := range map[string]string{
		punctuated: punctuated, url.PathEscape(punctuated): punctuated, longest: longest,
		"%63at": "cat", "..": "..", ".": ".", "%2e%2e": "..", "a:b": "a:b", "reaction": "reaction",
		"c%2561t": "c%61t", "a%2Fb": "a/b", "a%252Fb": "a%2Fb", "%25": "%", "%D0%BA": "к", "a%20b": "a b", "a+b": "a+b", "a;b": "a;b",
		"{video_id}": "{video_id}", "cat:batchGet": "cat:batchGet",
	} {
		got := putTo("/v1/videos/" + segment + "/reaction")
		require.Equal(t, http.StatusOK, got.status, got.body)
		requireReceived(t, &likewisev1.SetReactionRequest{VideoId: video, Reaction: likewisev1.Reaction_LIKE}, got)
	}
	for _, segment := range []string{"a%00b", "%7F", "%C2%85", "%ff", "%ED%A0%80", "", longest + "a"} {
		got := putTo("/v1/videos/" + segment + "/reaction")
		requireProblem(t, got, http.StatusBadRequest)
		require.Contains(t, got.body, `"violations":[{"field":"videoId","message":"`, segment)
	}
	for _, path := range []string{
		"/%76%31/videos/cat/%72eaction", "/v1/videos/a/b/reaction", "/v1/videos/cat/reaction/", "/v1/videos/cat%2Freaction",
		"/v1/videos/cat/reaction:go", "/v1//videos/cat/reaction", "//v1/videos/cat/reaction", "/v1/videos/cat/x/../reaction",
		"/v1", "/v1/", "/V1/videos/cat/reaction", "/v2/videos/cat/reaction", "/", "/metrics/",
	} {
		requireProblem(t, putTo(path), http.StatusNotFound)
	}
}

// R13
func TestDecodeJSONAcceptsIDsWithManyQuotationMarks(t *testing.T) {
	t.Parallel()
	id := `"` + strings.Repeat(`\"`, 255) + `"`
	var batch likewisev1.BatchGetCountsRequest
	require.Nil(t, decodeJSON([]byte(`{"videoIds":[`+strings.Repeat(id+",", 9)+id+`]}`), &batch))
	require.Len(t, batch.GetVideoIds(), 10)
}

func requireReceived(t *testing.T, want proto.Message, got response) {
	t.Helper()
	require.True(t, proto.Equal(want, got.received), "want %v, got %v", want, got.received)
}

func TestRESTRejectsInvalidRequests(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	const batchPath, badReaction = "/v1/reactions:batchGet", `the field "reaction" must be NONE, LIKE or DISLIKE`
	likeWith := func(member string) request { return put(`{"reaction":"LIKE",` + member + `}`) }
	for name, tt := range map[string]struct {
		request request
		status  int
		detail  string
	}{
		"misspelled field":      {likeWith(`"expectedVersoin":"7"`), 400, `the field "expectedVersoin" is unknown: the request accepts reaction, `},
		"user in body":          {likeWith(`"userId":"bob"`), 400, `the field "userId" is unknown`},
		"other video in body":   {likeWith(`"videoId":"dog"`), 400, `the field "videoId" is in the path`},
		"same video in body":    {likeWith(`"video_id":"cat"`), 400, `the field "videoId" is in the path`},
		"repeated field":        {likeWith(`"reaction":"NONE"`), 400, `the field "reaction" appears twice`},
		"number for string":     {likeWith(`"idempotencyKey":7`), 400, `the field "idempotencyKey" must be a string`},
		"lone surrogate":        {likeWith(`"idempotencyKey":"\ud800"`), 400, `the field "idempotencyKey" must be a string of valid Unicode`},
		"word for number":       {likeWith(`"expectedVersion":"seven"`), 400, `the field "expectedVersion" must be a whole number`},
		"2^63":                  {likeWith(`"expectedVersion":"9223372036854775808"`), 400, `the field "expectedVersion" must be a whole number`},
		"invalid UTF-8":         {likeWith("\"idempotencyKey\":\"\xff\""), 400, "is not UTF-8 at byte 37"},
		"enum in lower case":    {put(`{"reaction":"like"}`), 400, badReaction},
		"empty enum":            {put(`{"reaction":""}`), 400, badReaction},
		"enum as list":          {put(`{"reaction":["LIKE"]}`), 400, badReaction},
		"enum as number":        {put(`{"reaction":1}`), 400, badReaction},
		"missing reaction":      {put(`{}`), 400, "must be NONE, LIKE or DISLIKE"},
		"number in list":        {post(batchPath, `{"videoIds":["cat",7]}`), 400, `the field "videoIds[1]" must be a string`},
		"invalid id in list":    {post(batchPath, `{"videoIds":["cat","a\n"]}`), 400, "videoIds[1] must be"},
		"string for list":       {post(batchPath, `{"videoIds":"cat"}`), 400, `the field "videoIds" must be a JSON array`},
		"101 ids":               {post(batchPath, `{"videoIds":["cat"`+strings.Repeat(`,"cat"`, 100)+`]}`), 400, "must hold 1 to 100 ids"},
		"truncated JSON":        {put(`{"reaction":"LIKE"`), 400, "invalid JSON at byte 18"},
		"two objects":           {put(likeBody + "{}"), 400, "invalid JSON at byte 20"},
		"string for object":     {put(`"LIKE"`), 400, "is not a JSON object"},
		"deep nesting":          {put(strings.Repeat("[", 15_000)), 400, "is not a valid SetReactionRequest"},
		"deep balanced nesting": {put(`{"reaction":` + strings.Repeat("[", 8_000) + strings.Repeat("]", 8_000) + "}"), 400, "not a valid"},
		"empty body":            {put(""), 400, "the body is empty: send a JSON object with reaction, "},

		"query with body":     {request{method: "PUT", target: reactionPath + "?reaction=LIKE", body: likeBody}, 400, `unknown query parameter "reaction"`},
		"GET with body":       {request{method: "GET", target: reactionPath, body: "{}"}, 400, "GET accepts no body"},
		"DELETE with body":    {request{method: "DELETE", target: reactionPath, body: "{}", chunked: true}, 400, "DELETE accepts no body"},
		"user in query":       {get(reactionPath + "?userId=bob"), 400, `unknown query parameter "userId": this path accepts none`},
		"video in query":      {get(reactionPath + "?videoId=dog"), 400, `unknown query parameter "videoId"`},
		"dotted parameter":    {get(countsPath + "?max_staleness.seconds=7"), 400, `"max_staleness.seconds": this path accepts maxStaleness, consistencyToken`},
		"repeated parameter":  {get(countsPath + "?maxStaleness=1s&max_staleness=2s"), 400, `"maxStaleness" appears twice`},
		"duration lacks unit": {get(countsPath + "?maxStaleness=1"), 400, `the field "maxStaleness" must be a duration`},
		"empty duration":      {get(countsPath + "?maxStaleness="), 400, `the field "maxStaleness" must be a duration`},
		"number for boolean":  {get(countsPath + "?ownReaction=1"), 400, `the field "ownReaction" must be true or false`},
		"invalid version":     {request{method: "DELETE", target: reactionPath + "?expectedVersion=x"}, 400, `the field "expectedVersion" must be a whole number`},
		"invalid escape":      {get(countsPath + "?maxStaleness=%zz"), 400, "the query is malformed"},
		"semicolon":           {get(countsPath + "?maxStaleness=1s;x=1"), 400, "the query is malformed"},
		"query is not UTF-8":  {get(countsPath + "?consistencyToken=%ff"), 400, "the query is malformed"},
		"invalid timeout":     {put(likeBody).with(timeoutHeader, "NaN"), 400, timeoutHeader},
		"wrong method":        {post(reactionPath, likeBody), 405, "this path accepts DELETE, GET, PUT, HEAD, OPTIONS"},
		"unknown path":        {get("/nowhere"), 404, "/likewise.v1.ReactionService/<Method>, and REST is under /v1/ (see /openapi.yaml)"},

		"form":                {put("reaction=LIKE").with("Content-Type", "application/x-www-form-urlencoded"), 415, "application/json"},
		"other charset":       {put(likeBody).with("Content-Type", "application/json; charset=latin1"), 415, "application/json"},
		"gRPC":                {post("/v1/votes", frame("")).with("Content-Type", "application/grpc"), 415, "application/json"},
		"unknown encoding":    {put(likeBody).with("Content-Encoding", "br"), 415, `content encoding "br"`},
		"invalid gzip":        {put(likeBody).with("Content-Encoding", "gzip"), 400, "the body is not gzip"},
		"too large":           {put(spaces(MaxBodyBytes + 1)), 413, "larger than 16384 bytes"},
		"too large in chunks": {put(spaces(MaxBodyBytes + 1)).inChunks(), 413, "larger than 16384 bytes"},
		"1 MiB in chunks":     {put(spaces(1 << 20)).inChunks(), 413, "larger than 16384 bytes"},
		"stream with body":    {request{method: "GET", target: eventsPath, body: "{}"}, 400, "GET accepts no body"},
		"long URL":            {get("/v1/reaction-counts:batchGet?" + strings.Repeat("a", MaxHeaderBytes)), 431, "exceed 32768 bytes or 128 fields"},
		"Latin-1 in a stream": {get(eventsPath + "?videoIds=%FCber"), 400, "percent-encode its values as UTF-8"},
		"long URL of stream":  {get(eventsPath + "?" + strings.Repeat("a", maxStreamHeaderBytes)), 431, "send fewer ids"},
		"gzip bomb":           {put(gzipped(spaces(1<<20))).with("Content-Encoding", "gzip"), 413, "larger than 16384 bytes"},

		// R12: a browser sends a POST without a content type to any origin, without a CORS preflight.
		"no content type": {post("/v1/votes", `{"content_id":"cat","action":"like"}`).with("Content-Type", ""), 415, "application/json"},
	} {
		t.Run(name, func(t *testing.T) {
			got := g.do(tt.request)
			requireProblem(t, got, tt.status)
			require.Contains(t, got.json["detail"], tt.detail)
		})
	}
}

func TestRESTAcceptsDifferentEncodingsOfTheSameRequest(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	for name, r := range map[string]request{
		"charset":           put(likeBody).with("Content-Type", "Application/JSON; charset=UTF-8"),
		"gzip":              put(gzipped(likeBody)).with("Content-Encoding", "GZip"),
		"chunks":            put(likeBody).inChunks(),
		"Connect's headers": {method: "PUT", target: reactionPath, body: likeBody, header: headers{"Connect-Protocol-Version": "1", "Connect-Timeout-Ms": "0"}},
		".proto field name": put(`{"reaction":"LIKE","idempotency_key":"k"}`),
		"null":              put(`{"reaction":"LIKE","idempotencyKey":null}`),
		"exponent":          put(`{"reaction":"LIKE","expectedVersion":0e0}`),
		"timeout":           put(likeBody).with(timeoutHeader, "600.5"),
		"largest body":      put(likeBody + spaces(MaxBodyBytes-len(likeBody))),
	} {
		t.Run(name, func(t *testing.T) {
			got := g.do(r)
			require.Equal(t, http.StatusOK, got.status, got.body)
			received, _ := got.received.(*likewisev1.SetReactionRequest)
			require.Equal(t, "cat", received.GetVideoId())
			require.Equal(t, likewisev1.Reaction_LIKE, received.GetReaction())
		})
	}
}

func TestRESTCompressesLargeResponses(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	large := get("/v1/reaction-counts:batchGet?" + strings.Repeat("videoIds=cat&", rpc.MaxBatch))
	for _, r := range []request{large, large.with("Accept-Encoding", "gzip;q=0"), get(countsPath).with("Accept-Encoding", "gzip")} {
		require.NotNil(t, g.do(r).json, "the response is plain JSON")
	}
	got := g.do(large.with("Accept-Encoding", "br, gzip"))
	require.Equal(t, "gzip", got.header.Get("Content-Encoding"))
	reader, err := gzip.NewReader(strings.NewReader(got.body))
	require.NoError(t, err)
	body, err := io.ReadAll(reader)
	require.NoError(t, err)
	require.Equal(t, g.do(large).body, string(body))
}
