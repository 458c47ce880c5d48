package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// sendTimeout limits the time to send one message, and so ends a stream whose client has stopped reading. It
// is shorter than the default --drain-timeout, so that such a stream cannot make a shutdown time out.
const sendTimeout = 5 * time.Second

// noTimeout is the write timeout between messages. If an HTTP/2 stream has no deadline when it closes, a later deadline
// starts a timer that net/http never stops. That timer keeps the whole connection in memory.
const noTimeout = 365 * 24 * time.Hour

// errBadFrames replaces Connect's errors for a malformed request stream. Some of Connect's errors have the
// code "internal", which would report the client's mistake as a failure of the node.
var errBadFrames = &InvalidError{Field: "the body", Message: "must be exactly one framed message of at most 16 KiB"}

// ReceiveRequest is the Interceptor that reads the single request message of a Connect stream into Call.Request.
// Put it before every interceptor that uses Call.Request, because that field is nil for such a stream until then.
func ReceiveRequest(ctx context.Context, call *Call, next Handler) error {
	conn := call.connectStream
	if conn == nil {
		return next(ctx, call)
	}

	method, ok := conn.Spec().Schema.(protoreflect.MethodDescriptor)
	if !ok {
		return fmt.Errorf("procedure %s has no schema", call.Procedure)
	}
	requestType, err := protoregistry.GlobalTypes.FindMessageByName(method.Input().FullName())
	if err != nil {
		return fmt.Errorf("find the request type of %s: %w", call.Procedure, err)
	}

	call.Request = requestType.New().Interface()
	if err := conn.Receive(call.Request); err != nil {
		return errBadFrames
	}
	if err := conn.Receive(requestType.New().Interface()); !errors.Is(err, io.EOF) {
		return errBadFrames
	}

	return next(ctx, call)
}

// interceptedConn is the stream that a Chain passes to a Connect handler. It gives the handler the request
// that an interceptor has already received, and sends the replies through Call.Stream.
type interceptedConn struct {
	connect.StreamingHandlerConn
	call     *Call
	received bool // the handler has called Receive
}

// Receive returns the request that ReceiveRequest has stored. If none is stored, Receive reads from the stream.
// It returns errBadFrames if the request does not arrive, for example because the caller has abandoned the call.
func (c *interceptedConn) Receive(message any) error {
	first := !c.received
	c.received = true

	if into, ok := message.(proto.Message); ok && c.call.Request != nil {
		if !first {
			return io.EOF
		}
		proto.Merge(into, c.call.Request)
		return nil
	}

	err := c.StreamingHandlerConn.Receive(message)
	if err != nil && (first || !errors.Is(err, io.EOF)) {
		return errBadFrames
	}
	return err
}

// Send sends through Call.Stream, which an interceptor may have wrapped.
func (c *interceptedConn) Send(message any) error { return c.call.Stream.Send(message) }

// SendTimeout is the Interceptor for public streams, which have no deadline. It limits the time to
// send each message instead. It needs Call.Writer and Call.Stream.
func SendTimeout(ctx context.Context, call *Call, next Handler) error {
	stream := timedStream{call.Stream, http.NewResponseController(call.Writer)}
	call.Stream = stream
	defer stream.startTimer() // limits the time to send the end of the stream

	call.Writer.Header().Set("X-Accel-Buffering", "no") // nginx must pass each message on at once
	return next(WithShortDeadline(ctx), call)           // a stream that reaches its client's deadline has not failed
}

type timedStream struct {
	stream   Stream
	response *http.ResponseController
}

func (s timedStream) startTimer() { _ = s.response.SetWriteDeadline(time.Now().Add(sendTimeout)) }

// Send returns context.Canceled if the client has disconnected or has stopped reading.
func (s timedStream) Send(message any) error {
	s.startTimer()
	if s.stream.Send(message) != nil {
		return context.Canceled
	}

	_ = s.response.SetWriteDeadline(time.Now().Add(noTimeout))
	return nil
}

// EndStreams returns an Interceptor that cancels all streams when the context draining ends, at shutdown. A
// canceled stream ends without an error, also if the client canceled it. Unary calls are not affected.
func EndStreams(draining context.Context) Interceptor {
	return func(ctx context.Context, call *Call, next Handler) error {
		if call.Stream == nil {
			return next(ctx, call)
		}

		ctx, stop := CancelOnDrain(ctx, draining, call.Writer)
		defer stop()

		if err := next(ctx, call); !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	}
}

// CancelOnDrain returns a child of ctx that is canceled when the context draining ends, at shutdown. At that
// moment it also sets a read deadline on w, to interrupt any read of the request's body. The HTTP handler must
// call stop before the handler returns.
func CancelOnDrain(ctx, draining context.Context, w http.ResponseWriter) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)

	var interrupting sync.WaitGroup
	interrupting.Add(1)
	unregister := context.AfterFunc(draining, func() {
		defer interrupting.Done()
		cancel()
		_ = http.NewResponseController(w).SetReadDeadline(time.Now()) // fails only if no read can be in progress
	})

	return ctx, func() {
		cancel()

		unregistered := unregister()
		if !unregistered {
			interrupting.Wait() // w must not be used after the handler has returned
		}
	}
}
