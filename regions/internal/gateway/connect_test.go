package gateway

import (
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// frame returns message in gRPC's envelope.
func frame(message string) string {
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))) + message
}

func varintField(number protowire.Number) string {
	return string(protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), 1))
}

func stringField(number protowire.Number, value string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), value))
}

func TestConnectRejectsInvalidRequests(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	set := func(body string) request { return post(setProcedure, body) }
	setProto := func(body string) request { return set(body).with("Content-Type", "application/proto") }
	setGzip := func(body string) request { return set(body).with("Content-Encoding", "gzip") }
	large := `{"videoId":"` + strings.Repeat("a", MaxBodyBytes) + `"}`
	nestedUnknown := post(likewisev1connect.ReactionServiceGetCountsProcedure, stringField(1, "cat")+stringField(2, varintField(9)))
	codes := map[int]string{400: "invalid_argument", 405: "invalid_argument", 415: "invalid_argument", 404: "unimplemented", 501: "unimplemented"}
	for name, tt := range map[string]struct {
		request request
		status  int
		message string
	}{
		"too large":            {set(large), 400, "the request is larger than 16384 bytes"},
		"long header":          {set("{}").with("Cookie", spaces(MaxHeaderBytes)), 400, "the URL and headers exceed 32768 bytes"},
		"too large in chunks":  {set(large).inChunks(), 400, "the request is larger than 16384 bytes"},
		"gzip bomb":            {setGzip(gzipped(spaces(1 << 20))), 400, "the request is larger than 16384 bytes"},
		"invalid gzip":         {setGzip("{}"), 400, "the body is not gzip"},
		"truncated gzip":       {setGzip(gzipped("{}")[:12]), 400, "the body is not gzip"},
		"unknown encoding":     {set("{}").with("Content-Encoding", "br"), 501, "gzip"},
		"invalid JSON":         {set("{"), 400, "the body is invalid JSON at byte 1"},
		"empty body":           {set("").with("Content-Type", "application/json"), 400, "the body is empty"},
		"unknown JSON field":   {set(`{"userId":"bob"}`), 400, `the field "userId" is unknown: the request accepts videoId, reaction, idempotencyKey, expectedVersion`},
		"NUL in field name":    {set(`{"a\u0000b":1}`), 400, `the field "a\x00b" is unknown`},
		"invalid protobuf":     {setProto("\xff"), 400, "not a valid SetReactionRequest in protobuf's wire format"},
		"protobuf group":       {setProto("\x4b\x4c"), 400, "not a valid SetReactionRequest"},
		"unknown field number": {setProto(varintField(9)), 400, "SetReactionRequest has no field number 9"},
		"nested unknown field": {nestedUnknown.with("Content-Type", "application/proto"), 400, "Duration has no field number 9"},
		"wrong wire type":      {setProto(varintField(1)), 400, "the field video_id (number 1) of SetReactionRequest has the wrong wire type"},
		"forged decode error":  {setProto(stringField(protowire.MaxValidNumber, "forged")), 400, "has no field number"},
		"wrong content type":   {set("{}").with("Content-Type", "text/json"), 415, "send POST with the content type application/json"},
		"no content type":      {set("{}").with("Content-Type", ""), 415, "application/json"},
		"PUT":                  {request{method: http.MethodPut, target: setProcedure, body: "{}"}, 405, "send POST"},
		"GET without query":    {get(setProcedure), 405, "send POST"},
		"GET for a write":      {get(setProcedure + "?encoding=json&message={}"), 405, "send POST"},
		"unknown procedure":    {post("/likewise.v1.ReactionService/ToggleReaction", "{}"), 404, "this path does not exist"},
		"double slash":         {post("/likewise.v1.ReactionService//SetReaction", "{}"), 404, "this path does not exist"},
	} {
		t.Run(name, func(t *testing.T) {
			got := g.do(tt.request)
			require.Equal(t, tt.status, got.status, got.body)
			require.Equal(t, codes[tt.status], got.json["code"])
			require.Contains(t, got.json["message"], tt.message)
			require.NotContains(t, got.body, "unmarshal")
			require.Nil(t, got.received)
		})
	}
}

func TestConnectGETChecksQuery(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	encoded := base64.RawURLEncoding.EncodeToString([]byte(stringField(1, "cat")))
	for _, tt := range []struct {
		query  string
		status int
		body   string // a part of the error
	}{
		{`connect=v1&encoding=json&message={"videoId":"cat"}`, 200, ""},
		{`encoding=proto&base64=1&message=` + encoded, 200, ""},
		{`encoding=json&base64=1&message=*`, 400, "is not base64"},
		{`encoding=json&base64=yes&message=e30`, 400, "must be 1 or absent"},
		{`encoding=json&message={"videoId":"cat"}&x=1`, 400, `unknown query parameter \"x\"`},
		{`encoding=json&message={"videoId":"cat"}&message={}`, 400, `\"message\" appears twice`},
		{`encoding=json`, 400, `\"message\" is missing`},
		{`message={}`, 400, `\"encoding\" is missing`},
		{`encoding=xml&message={}`, 415, "application/json"},
		{`encoding=json&message=%zz`, 400, "the query is malformed"},
		{`encoding=json&message={`, 400, "invalid JSON at byte 1"},
		{`encoding=json&message=`, 400, "the body is empty"},
		{`encoding=json&connect=v2&message={}`, 400, "connect"},
		{`encoding=json&compression=br&message={"videoId":"cat"}`, 501, "gzip"},
		{`encoding=json&compression=gzip&base64=1&message=` + encoded, 400, "not gzip"},
	} {
		got := g.do(get(likewisev1connect.ReactionServiceGetCountsProcedure + "?" + tt.query))
		require.Equal(t, tt.status, got.status, "%s: %s", tt.query, got.body)
		if tt.status == http.StatusOK {
			requireReceived(t, &likewisev1.GetCountsRequest{VideoId: "cat"}, got)
			continue
		}
		require.Contains(t, got.body, tt.body)
		require.Nil(t, got.received, tt.query)
	}
}

func TestGRPCWebRequiresExactlyOneFrame(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	valid := frame(`{"videoId":"cat","reaction":"LIKE"}`)
	for name, tt := range map[string]struct{ body, message string }{
		"truncated frame":      {valid[:9], "promised 35 bytes in enveloped message, got 4"},
		"two frames":           {valid + frame("{}"), "multiple messages"},
		"invalid second frame": {valid + frame("{"), "multiple messages"},
		"length of 4 GiB":      {"\x00\xff\xff\xff\xff{}", "promised 4294967295 bytes in enveloped message, got 2"},
		"no frame":             {"", "zero messages"},
	} {
		t.Run(name, func(t *testing.T) {
			got := g.do(post(setProcedure, tt.body).with("Content-Type", "application/grpc-web+json"))
			require.NotContains(t, []string{"", "0"}, got.header.Get("Grpc-Status"))
			require.Contains(t, got.header.Get("Grpc-Message"), tt.message)
			require.Nil(t, got.received)
		})
	}
}
