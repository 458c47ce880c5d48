package regions

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/proto/openapi"
	"likewise/regions/internal/gateway"
	"likewise/regions/internal/testkit"
)

// This file builds the requests for hostile_test.go.

// endpoint is an RPC and its REST route.
type endpoint struct{ procedure, method, path string }

// allEndpoints returns the operations of the OpenAPI document, and the health check.
func allEndpoints(tb testing.TB) []endpoint {
	tb.Helper()
	endpoints := []endpoint{{"/grpc.health.v1.Health/Check", http.MethodGet, "/healthz"}}

	var document struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	require.NoError(tb, json.Unmarshal(openapi.JSON, &document))
	delete(document.Paths, "/v1/visitors") // no RPC serves this path

	withIDs := strings.NewReplacer("{videoId}", "cat", "{userId}", "bob")
	for path, operations := range document.Paths {
		for method, op := range operations {
			procedure := "/likewise.v1." + strings.Replace(strings.TrimSuffix(op.OperationID, "ByQuery"), "_", "/", 1)
			endpoints = append(endpoints, endpoint{procedure, strings.ToUpper(method), withIDs.Replace(path)})
		}
	}
	return endpoints
}

var rawProtocols = []string{"REST", "Connect", "Connect GET", "gRPC", "gRPC-Web"}

// payload is the message of a request, encoded as protobuf or JSON, and optionally compressed.
type payload struct {
	codec, data string
	gzipped     bool
}

func (p payload) compressed() payload {
	if p.gzipped {
		return p
	}
	return payload{codec: p.codec, data: gzipped(p.data), gzipped: true}
}

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.String()
}

// request returns the request that sends p to an endpoint in one of rawProtocols.
func (p payload) request(to endpoint, protocol string) rawRequest {
	r := rawRequest{method: http.MethodPost, target: to.procedure, body: p.data, header: http.Header{}}
	encoding, flags := "identity", byte(0)
	if p.gzipped {
		encoding, flags = "gzip", 1
	}
	switch protocol {
	case "REST":
		r.method, r.target = to.method, to.path
		fallthrough
	case "Connect":
		r.header = http.Header{"Content-Type": {"application/" + p.codec}, "Content-Encoding": {encoding}}
	case "Connect GET":
		r.method, r.body = http.MethodGet, ""
		r.target += fmt.Sprintf("?base64=1&encoding=%s&compression=%s&message=%s", p.codec, encoding, base64.RawURLEncoding.EncodeToString([]byte(p.data)))
	default:
		r.body = testkit.GRPCFrame(flags, p.data)
		r.header = http.Header{"Content-Type": {"application/" + strings.ToLower(protocol) + "+" + p.codec}, "Grpc-Encoding": {encoding}}
	}
	return r
}

func fill(unit string, size int) string { return strings.Repeat(unit, size/len(unit)) }

// hostilePayloads returns messages of about size bytes that are expensive to decode or to reject.
func hostilePayloads(size int) map[string]payload {
	asJSON := func(before, unit, after string) payload {
		return payload{codec: "json", data: before + fill(unit, size) + after}
	}
	return map[string]payload{
		"empty ids":           {codec: "proto", data: fill("\x0a\x00", size)},
		"unknown fields":      {codec: "proto", data: fill("\x78\x00", size)},
		"nested groups":       {codec: "proto", data: fill("\x7b", size)},
		"long id":             {codec: "proto", data: string(binary.AppendUvarint([]byte{0x0a}, uint64(size))) + fill("a", size)},
		"gzip members":        {codec: "proto", data: fill(gzipped(""), size), gzipped: true},
		"gzip Huffman tables": {codec: "proto", data: gzipped("")[:10] + fill(emptyHuffmanBlocks, size), gzipped: true},
		"JSON empty ids":      asJSON(`{"videoIds":[`, `"",`, `""]}`),
		"JSON last id bad":    asJSON(`{"videoIds":[`, `"a",`, `1]}`),
		"JSON nested list":    asJSON(`{"videoIds":[[`, `1,`, `1]]}`),
		"JSON nesting":        asJSON(`{"videoIds":`, `[`, ``),
		"JSON long name":      asJSON(`{"`, `\u0001`, `":1}`),
		"JSON many names":     asJSON(`{`, `"":1,`, `"":1}`),
		"JSON long id":        asJSON(`{"action":"","content_id":"`, `\n`, `"}`),
		"JSON long number":    asJSON(`{"expectedVersion":1`, `0`, `}`),
		"JSON long duration":  asJSON(`{"maxStaleness":"`, `9`, `s"}`),
		"JSON spaces":         asJSON(`{`, ` `, `}`),
	}
}

// emptyHuffmanBlocks are DEFLATE blocks without content. Each makes the decoder build new tables.
const emptyHuffmanBlocks = "\x04\xc0\x81\x00\x00\x00\x00\x00\x90\xff\x6b\x10\x00\x07\x02\x00\x00\x00\x00\x40\xfe\xaf\x41" +
	"\x00\x1c\x08\x00\x00\x00\x00\x00\xf9\xbf\x06\x01\x70\x20\x00\x00\x00\x00\x00\xe4\xff\x1a"

// hostileEdits returns functions, by name, that each corrupt one part of a request, such as the method, the path, the
// query or a header. Most of the functions put about [size] bytes into that part.
func hostileEdits(size int) map[string]func(*rawRequest) {
	query := func(text string) func(*rawRequest) {
		return func(r *rawRequest) {
			path, _, _ := strings.Cut(r.target, "?")
			r.target = path + "?" + text
		}
	}
	edits := map[string]func(*rawRequest){
		"none":            func(*rawRequest) {},
		"method":          func(r *rawRequest) { r.method = "X" + fill("X", size) },
		"id in the path":  func(r *rawRequest) { r.target = strings.Replace(r.target, "cat", fill("!", size), 1) },
		"path segments":   func(r *rawRequest) { r.target = "/v1" + fill("/", size) },
		"many parameters": query(fill("a=1&", size)),
		"many ids":        query(fill("videoIds=a&", size)),
		"parameter name":  query(fill("<", size)),
		"token header": func(r *rawRequest) {
			header := `{"alg":"HS256","x":[` + fill("{},", size*3/4) + `1]}`
			r.header.Set("Authorization", "Bearer "+base64.RawURLEncoding.EncodeToString([]byte(header))+".e30.AAAA")
		},
		"second frame":  func(r *rawRequest) { r.body += r.body },
		"trailer frame": func(r *rawRequest) { r.body += testkit.GRPCFrame(0x80, fill("\x01", size/4)) },
	}
	for _, name := range []string{"connect", "compression"} {
		edits["parameter "+name] = query("encoding=json&message=&" + name + "=" + fill("<", size))
	}
	for _, name := range []string{"maxStaleness", "consistencyToken", "expectedVersion", "idempotencyKey"} {
		edits["parameter "+name] = query(name + "=" + fill("<", size))
	}
	for _, name := range []string{
		"Accept-Encoding", "Authorization", "Connect-Accept-Encoding", "Connect-Content-Encoding", "Connect-Protocol-Version",
		"Connect-Timeout-Ms", "Content-Encoding", "Content-Type", "Grpc-Accept-Encoding", "Grpc-Encoding", "Grpc-Timeout",
		"Idempotency-Key", "If-Match", "If-None-Match", "Origin", "X-Server-Timeout",
	} {
		edits["header "+name] = func(r *rawRequest) { r.header.Set(name, r.header.Get(name)+fill("\xff,", size)+"S") }
	}
	return edits
}

// The sizes of hostile input, in bytes. largestPayload and largestEdit are just below the gateway's limits for the
// body and the header, so that the whole request still fits. oversizedPayload exceeds the body limit.
const (
	largestPayload   = gateway.MaxBodyBytes - 100
	largestEdit      = gateway.MaxHeaderBytes - 1000
	oversizedPayload = 64 << 10
)

// hostileRequests yields a named request for each combination of endpoint, protocol, and entry of [hostilePayloads] or
// [hostileEdits]. Each payload comes in two sizes, one below and one above the gateway's body limit, both with and
// without gzip.
func hostileRequests(endpoints []endpoint) iter.Seq2[string, rawRequest] {
	builders := make(map[string]func(endpoint, string) rawRequest)
	for _, size := range []int{largestPayload, oversizedPayload} {
		for name, p := range hostilePayloads(size) {
			builders[fmt.Sprint(name, " of ", size)] = p.request
			builders[fmt.Sprint(name, " of ", size, " in gzip")] = p.compressed().request
		}
	}
	for name, edit := range hostileEdits(largestEdit) {
		builders[name] = func(to endpoint, protocol string) rawRequest {
			r := payload{codec: "proto"}.request(to, protocol)
			edit(&r)
			return r
		}
	}
	return func(yield func(string, rawRequest) bool) {
		for name, build := range builders {
			for _, to := range endpoints {
				for _, protocol := range rawProtocols {
					if !yield(name+", "+to.procedure+", "+protocol, build(to, protocol)) {
						return
					}
				}
			}
		}
	}
}
