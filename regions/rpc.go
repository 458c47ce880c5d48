package regions

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"
)

// rpcEdge is the way of an RPC's HTTP request to its Connect handler. It bounds
// the body, puts into words what Connect refuses without any, and counts what
// never reaches the interceptors.
type rpcEdge struct {
	procedure string
	pure      bool   // it has no side effects, so that GET may call it
	empty     string // see call
	handler   http.Handler
	errors    *connect.ErrorWriter
	metrics   *metrics
}

const contentTypes = "application/json or application/proto (Connect), application/grpc+proto (gRPC) or application/grpc-web+proto (gRPC-Web)"

func (e *rpcEdge) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := newCall(w, r, e.procedure)
	c.empty = e.empty
	defer e.metrics.conclude(c, r, time.Now())
	if r.ProtoMajor == 1 && isGRPC(r) {
		c.code = connect.CodeUnimplemented
		writeConnectJSON(c, http.StatusHTTPVersionNotSupported, connect.NewError(c.code, errGRPCOverHTTP1))
		return
	}
	if refusal := e.check(r); refusal != nil {
		c.code = refusal.Code()
		_ = e.errors.Write(c, r, refusal) // whoever asked has gone
		return
	}
	e.handler.ServeHTTP(c, c.with(r))
}

// A proxy that speaks HTTP/1.1 drops gRPC's trailers, so the client would take a
// successful write for a failure.
var errGRPCOverHTTP1 = errors.New("gRPC needs HTTP/2, nothing was changed: use grpc_pass in nginx, or call by Connect or gRPC-Web")

func isGRPC(r *http.Request) bool {
	variant, found := strings.CutPrefix(strings.ToLower(r.Header.Get("Content-Type")), "application/grpc")
	return found && !strings.HasPrefix(variant, "-web")
}

// check refuses what Connect would answer with 500, or read as another request
// than the one that was meant.
func (e *rpcEdge) check(r *http.Request) *connect.Error {
	if r.ContentLength > maxBody+maxEnvelope {
		return tooLarge()
	}
	if r.Method == http.MethodGet && e.pure {
		return checkGet(r.URL.RawQuery)
	}
	return nil
}

// checkGet checks the query of a Connect GET.
func checkGet(raw string) *connect.Error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return badQuery("the query cannot be read: percent-encode its values, and separate them by &")
	}
	for name, values := range query {
		switch name {
		case "connect", "encoding", "message", "base64", "compression":
		default:
			return badQuery(fmt.Sprintf("unknown query parameter %q: a GET takes connect, encoding, message, base64 and compression", short(name)))
		}
		if len(values) > 1 {
			return badQuery(fmt.Sprintf("the query parameter %q is there twice: send it once", name))
		}
		if name != "message" && values[0] != short(values[0]) { // Connect would quote the whole value
			return badQuery(fmt.Sprintf("the query parameter %q is too long: send one word", name))
		}
	}
	if !query.Has("encoding") {
		return badQuery("the query has no parameter encoding: send json or proto in it")
	}
	if !query.Has("message") {
		return badQuery("the query has no parameter message: send the request in it")
	}
	if len(query.Get("message")) > base64.URLEncoding.EncodedLen(maxBody) {
		return tooLarge()
	}
	switch query.Get("base64") {
	case "", "0":
		return nil
	case "1":
		return checkBase64(query.Get("message"))
	default:
		return badQuery("the query parameter base64 must be 1, or not be there")
	}
}

func checkBase64(message string) *connect.Error {
	if _, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(message, "=")); err != nil {
		return badQuery("the query parameter message is not base64: encode it with the characters A-Z a-z 0-9 - _")
	}
	return nil
}

func badQuery(say string) *connect.Error {
	return connect.NewError(connect.CodeInvalidArgument, errors.New(say))
}

// writeConnectJSON writes an error in Connect's JSON under a status of its own.
func writeConnectJSON(w http.ResponseWriter, status int, err *connect.Error) {
	body, _ := json.Marshal(map[string]string{"code": err.Code().String(), "message": err.Message()}) // of strings: it cannot fail
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(body) // whoever asked has gone
}

// limitHeaders answers 431 if the URL and headers exceed maxHeader. The limit of
// net/http is set higher: over HTTP/2 it closes the connection for one long header.
func limitHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size := len(r.RequestURI)
		for name, values := range r.Header {
			for _, value := range values {
				size += len(name) + len(value)
			}
		}
		if size > maxHeader {
			http.Error(w, fmt.Sprintf("the URL and headers exceed %d bytes: send a shorter token or fewer headers", maxHeader), http.StatusRequestHeaderFieldsTooLarge)
			return
		}
		next.ServeHTTP(w, r)
	})
}
