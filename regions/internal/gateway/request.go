package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"connectrpc.com/connect"

	"likewise/regions/internal/rpc"
)

const (
	// envelopeBytes is the size of the prefix that gRPC puts before a message.
	envelopeBytes = 5
	// maxDrainBytes limits how much of a rejected request's body the node reads and discards. net/http uses the same
	// limit when it discards an unread body to reuse the connection.
	maxDrainBytes = 256 << 10
)

// exchange is the state of one HTTP request. It wraps the request's body to limit the body's size.
// It wraps the ResponseWriter to record errors that occur before the interceptors.
// Only the goroutine that serves the request may use it.
type exchange struct {
	http.ResponseWriter
	call rpc.Call

	body      io.ReadCloser
	remaining int // bytes that the body may still have

	status int          // of the response; 0 until WriteHeader
	code   connect.Code // of an error before the interceptors; 0 if unknown
	usage  string       // the message for a 405 or 415 from Connect, which sends these without a body
}

// observed returns a handler that calls serve. If a request ends before the RPC interceptors can record it in the
// metrics, the handler records the request itself. procedure is the RPC name that labels the metric.
func observed(observer *rpc.Observer, procedure string, serve func(*exchange, *http.Request)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x := &exchange{
			ResponseWriter: w,
			call:           rpc.Call{Procedure: procedure, Header: r.Header, RemoteAddr: r.RemoteAddr, Writer: w, IsGet: isGet(r)},
			body:           r.Body,
			remaining:      MaxBodyBytes + envelopeBytes,
		}
		x.call.Began = time.Now()

		defer x.observe(observer, r)
		serve(x, r)
	})
}

// rejectHandler returns a handler that sends err in the protocol of the request, and counts the request in the metrics.
func rejectHandler(observer *rpc.Observer, procedure string, err *connect.Error) http.Handler {
	return observed(observer, procedure, func(x *exchange, r *http.Request) {
		if path := rawPath(r.URL); !strings.HasPrefix(path, "/likewise.v1.") && !strings.HasPrefix(path, "/grpc.") {
			x.reject(err)
			return
		}

		x.code = err.Code()
		_ = connect.NewErrorWriter().Write(x, r, err) // fails only if the client has disconnected
	})
}

func isGet(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// observe records a request in the metrics, unless the interceptors have already recorded it. Call it with defer: it
// records a panic of the handler as an internal error, and then panics again.
func (x *exchange) observe(observer *rpc.Observer, r *http.Request) {
	reason := recover()
	if reason != nil {
		x.code = connect.CodeInternal
		defer panic(reason) //nolint:forbidigo // mux.recoverPanic logs this panic
	}

	if x.call.Counted {
		return
	}

	observer.Count(x.call.Procedure, x.errorCode(), x.call.Began)
	if reason == nil {
		x.drainBody(r)
	}
}

// errorCode returns the error code that labels a rejected request in the metrics.
func (x *exchange) errorCode() connect.Code {
	switch {
	case x.code == connect.CodeDeadlineExceeded:
		return connect.CodeCanceled // a slow client must not raise the alert for a slow node
	case x.code != 0:
		return x.code
	case x.status == http.StatusNotImplemented, x.status == http.StatusNotFound:
		return connect.CodeUnimplemented
	case x.status == http.StatusInternalServerError:
		return connect.CodeInternal
	default: // includes gRPC errors, whose status is 200
		return connect.CodeInvalidArgument
	}
}

// drainBody reads and discards the remaining body of a rejected HTTP/1.1 request. Otherwise net/http might close the
// connection while the client is still sending, and the client would miss the error response.
func (x *exchange) drainBody(r *http.Request) {
	if r.ProtoMajor != 1 || r.ContentLength == 0 {
		return
	}

	x.Flush()
	_, _ = io.CopyN(io.Discard, x.body, maxDrainBytes) // the body may be shorter
}

// reject sends err as a REST error response (RFC 9457), and remembers the error's code for the metrics.
func (x *exchange) reject(err error) {
	public := rpc.ToConnect(err)
	x.code = public.Code()
	writeProblem(x, public)
}

// WriteHeader records and sends the status. Connect sends the statuses 405 and 415 without a body, so WriteHeader adds
// a body that explains how to call the RPC.
func (x *exchange) WriteHeader(status int) {
	x.identifyRejection()
	if x.status == 0 {
		x.status = status
	}

	bodyless := status == http.StatusMethodNotAllowed || status == http.StatusUnsupportedMediaType
	if x.call.Counted || x.usage == "" || !bodyless {
		x.ResponseWriter.WriteHeader(status)
		return
	}

	x.code = connect.CodeInvalidArgument
	writeConnectError(x.ResponseWriter, status, x.code, x.usage)
}

// Write sends a part of the response's body.
func (x *exchange) Write(p []byte) (int, error) {
	x.identifyRejection()
	return x.ResponseWriter.Write(p)
}

// identifyRejection adds a request id to a response that starts before the interceptors have run. Such a response is
// always an error, even if it has gRPC's status 200.
func (x *exchange) identifyRejection() {
	if !x.call.Counted && x.Header().Get(rpc.RequestIDHeader) == "" {
		x.Header().Set(rpc.RequestIDHeader, rpc.NewRequestID())
	}
}

// Flush implements http.Flusher, which Connect requires for streams.
func (x *exchange) Flush() { _ = x.FlushError() }

// FlushError lets http.ResponseController report a failed flush.
func (x *exchange) FlushError() error {
	x.identifyRejection()
	return http.NewResponseController(x.ResponseWriter).Flush()
}

// Unwrap lets http.ResponseController set deadlines.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

// Read reads the request's body up to the size limit. Every error but io.EOF is
// a *connect.Error, which Connect passes to the client unchanged.
func (x *exchange) Read(p []byte) (int, error) {
	n, err := x.body.Read(p[:min(len(p), x.remaining+1)])
	if n > x.remaining {
		n = 0
		err = tooLarge()
	}
	x.remaining -= n

	if err == nil || errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return n, err
	}

	public := bodyError(err)
	x.code = public.Code()
	return n, public
}

// Close closes the request's body.
func (x *exchange) Close() error { return x.body.Close() }

// bodyError converts an error from reading the request's body into the error that is sent to the client.
func bodyError(err error) *connect.Error {
	if public, ok := errors.AsType[*connect.Error](err); ok {
		return public
	}

	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return rpc.NewError(rpc.ProblemDeadline, "the body did not arrive in time, nothing was changed; send it faster")
	case errors.Is(err, context.Canceled), errors.Is(err, io.ErrUnexpectedEOF):
		return rpc.NewError(rpc.ProblemCanceled, "the body is incomplete, nothing was changed")
	default:
		return invalidf("the body cannot be read, nothing was changed; send the request again")
	}
}
