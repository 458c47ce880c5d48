package regions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"slices"
	"time"

	"buf.build/go/protovalidate"
	"connectrpc.com/connect"
	"connectrpc.com/validate"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/deadline"
	"likewise/regions/internal/guard"
	"likewise/storage"
)

const (
	// maxBody bounds a client's message in bytes, both compressed and decompressed. So it
	// bounds the cost of decoding. The largest valid message has 13.3 kB: 100 ids in JSON.
	maxBody = 16 << 10
	// maxPeerMessage bounds a message between nodes, in bytes.
	maxPeerMessage = 64 << 10
)

// minCompress is the size from which an answer is worth compressing: below it,
// gzip costs more time than its bytes do.
const minCompress = 1024

// frontChain is what every call of a user goes through, from the outside in.
func (s *Server) frontChain() chain {
	return chain{
		s.supervise(limitWrites),
		byKind{func(next connect.UnaryFunc) connect.UnaryFunc { return next }, s.endOnDrain},
		refuseUnread(),
		authenticate(s.auth, s.cfg.accessTable()),
		validate.NewInterceptor(validate.WithValidator(failFast{})),
		connect.UnaryInterceptorFunc(s.limitCalls),
	}
}

// chain joins a handler's interceptors; the first is the outermost. connect.WithInterceptors adds
// a check with two context lookups per interceptor. Only a connect.Client needs that check, so chain omits it.
type chain []connect.Interceptor

// WrapUnary wraps a unary call.
func (c chain) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	for _, interceptor := range slices.Backward(c) {
		next = interceptor.WrapUnary(next)
	}
	return next
}

// WrapStreamingHandler wraps a stream.
func (c chain) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	for _, interceptor := range slices.Backward(c) {
		next = interceptor.WrapStreamingHandler(next)
	}
	return next
}

// WrapStreamingClient returns next: a chain is only for handlers.
func (chain) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// failFast validates a message up to its first violation, so that the error stays small.
type failFast struct{}

// Validate implements protovalidate.Validator.
func (failFast) Validate(message proto.Message, options ...protovalidate.ValidationOption) error {
	if knownValid(message) {
		return nil
	}
	if guard.SmallErrors {
		options = append(options, protovalidate.WithFailFast())
	}
	return protovalidate.Validate(message, options...)
}

// knownValid accepts the two most frequent requests without the validator's interpreter, which costs
// more than a read from the cache. The validator decides all other requests, and words every error.
func knownValid(message proto.Message) bool {
	switch req := message.(type) {
	case *likewisev1.GetCountsRequest:
		return storage.VideoID(req.GetVideoId()).Valid() && req.GetMaxStaleness() == nil && req.GetConsistencyToken() == ""
	case *likewisev1.SetReactionRequest:
		_, err := reactionFromProto(req.GetReaction())
		return err == nil && storage.VideoID(req.GetVideoId()).Valid() && validKey(req.GetIdempotencyKey()) && req.GetExpectedVersion() >= 0
	default:
		return false
	}
}

// peerChain is what every call of another node goes through. The listener has
// authenticated the node, and the node the user.
func (s *Server) peerChain() connect.Option {
	return connect.WithInterceptors(s.supervise(s.limitPeerStream))
}

// supervise returns the outermost interceptor. It recovers from a panic, limits the time of
// the call, and counts the call. streamTimeout sets the deadlines of a stream.
func (s *Server) supervise(streamTimeout streamInterceptor) byKind {
	return byKind{
		func(next connect.UnaryFunc) connect.UnaryFunc {
			return func(ctx context.Context, req connect.AnyRequest) (resp connect.AnyResponse, err error) {
				procedure := req.Spec().Procedure
				defer s.recoverPanic(procedure, &err)
				ctx, cancel := s.limitTime(ctx)
				defer cancel()
				err = s.observe(ctx, procedure, func() (err error) {
					resp, err = next(ctx, req)
					return err
				})
				return resp, err
			}
		},
		func(ctx context.Context, conn connect.StreamingHandlerConn, next connect.StreamingHandlerFunc) (err error) {
			procedure := conn.Spec().Procedure
			defer s.recoverPanic(procedure, &err)
			return streamTimeout(ctx, conn, func(ctx context.Context, conn connect.StreamingHandlerConn) error {
				return s.observe(ctx, procedure, func() error { return next(ctx, conn) })
			})
		},
	}
}

// recoverPanic turns a handler's panic into an error for that call's client. Defer it.
// It passes on http.ErrAbortHandler, which tells net/http to drop the connection.
func (s *Server) recoverPanic(procedure string, err *error) {
	switch reason := recover(); reason {
	case nil:
	case http.ErrAbortHandler:
		panic(reason) //nolint:forbidigo // net/http recovers from this panic
	default:
		s.metrics.panics.Inc()
		s.log.Error("call panicked", zap.String("procedure", procedure), zap.Any("reason", reason), zap.ByteString("stack", debug.Stack()))
		*err = toConnect(errPanicked)
	}
}

// caught turns a panic in a background goroutine into an error, so the process keeps running. Defer it.
func caught(err *error) {
	if reason := recover(); reason != nil {
		*err = fmt.Errorf("%w: %v\n%s", errPanicked, reason, debug.Stack())
	}
}

// observe counts a call, also one that panics, and logs the whole chain of its error
// once. The client gets only a code, a fixed sentence and typed details.
func (s *Server) observe(ctx context.Context, procedure string, call func() error) error {
	reach(ctx)
	began, label := time.Now(), connect.CodeInternal.String()
	defer func() {
		if procedure != likewisev1connect.ReactionServiceWatchCountsProcedure { // the length of a stream is no latency
			s.metrics.latency.WithLabelValues(procedure).Observe(time.Since(began).Seconds())
		}
		s.metrics.calls.WithLabelValues(procedure, label).Inc()
	}()
	err := call()
	if err == nil {
		label = codeOK
		return nil
	}
	reply := tell(ctx, err)
	code := reportedCode(ctx, reply, err)
	label = code.String()
	if _, limited := errors.AsType[*storage.LimitError](err); limited && code == connect.CodeResourceExhausted {
		label = "limit_exceeded" // one client must not raise the alert for overload
	}
	s.log.Log(levelOf(code), "call failed", zap.String("procedure", procedure), zap.Stringer("code", code), zap.Error(err))
	return reply
}

// refuseUnread refuses a message that its codec could not read.
func refuseUnread() byKind {
	return byKind{
		func(next connect.UnaryFunc) connect.UnaryFunc {
			return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
				if why := unread(req.Any()); why != nil {
					return nil, why.toConnect()
				}
				return next(ctx, req)
			}
		},
		func(ctx context.Context, conn connect.StreamingHandlerConn, next connect.StreamingHandlerFunc) error {
			err := next(ctx, strictConn{conn})
			if connect.CodeOf(err) == connect.CodeUnimplemented { // Connect's code for no message or several
				return errBadFrames
			}
			return err
		},
	}
}

// strictConn refuses a streamed message that its codec could not read.
type strictConn struct{ connect.StreamingHandlerConn }

// Receive reads the next message.
func (c strictConn) Receive(message any) error {
	err := c.StreamingHandlerConn.Receive(message)
	if why := unread(message); why != nil {
		return why.toConnect()
	}
	if err != nil && !errors.Is(err, io.EOF) { // Connect calls some broken frames internal errors
		return errBadFrames
	}
	return err
}

var errBadFrames = &invalidError{Field: "the body", Say: "must be exactly one framed message of at most 16 KiB"}

// byKind is an interceptor with one function for unary calls and one for streams.
// A connect.UnaryInterceptorFunc alone would let every stream pass.
type byKind struct {
	connect.UnaryInterceptorFunc
	stream streamInterceptor
}

type streamInterceptor func(ctx context.Context, conn connect.StreamingHandlerConn, next connect.StreamingHandlerFunc) error

// WrapStreamingHandler wraps a stream.
func (k byKind) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error { return k.stream(ctx, conn, next) }
}

// streamWriteTimeout ends a stream whose client has stopped reading. It is shorter than the default --drain-timeout.
const streamWriteTimeout = 5 * time.Second

// limitWrites replaces the deadline of a call by a deadline for each message of a stream.
func limitWrites(ctx context.Context, conn connect.StreamingHandlerConn, next connect.StreamingHandlerFunc) error {
	c, _ := ctx.Value(callKey{}).(*call)
	timed := timedConn{conn, http.NewResponseController(c)}
	defer timed.startTimer() // for the end of the stream
	conn.ResponseHeader().Set("X-Accel-Buffering", "no")
	return next(withShortDeadline(ctx), timed) // a stream that reaches its client's deadline is no failure
}

type timedConn struct {
	connect.StreamingHandlerConn
	response *http.ResponseController
}

func (c timedConn) startTimer() { _ = c.response.SetWriteDeadline(time.Now().Add(streamWriteTimeout)) }

// Send writes a message. If that fails, the client has left or has stopped reading.
func (c timedConn) Send(message any) error {
	c.startTimer()
	if c.StreamingHandlerConn.Send(message) != nil {
		return context.Canceled
	}
	_ = c.response.SetWriteDeadline(time.Time{})
	return nil
}

// endOnDrain ends a stream without an error when the node drains or the client closes the stream.
func (s *Server) endOnDrain(ctx context.Context, conn connect.StreamingHandlerConn, next connect.StreamingHandlerFunc) error {
	ctx, cancel := context.WithCancel(ctx)
	c, _ := ctx.Value(callKey{}).(*call)
	defer s.cancelOnDrain(ctx, cancel, c)()
	if err := next(ctx, conn); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

var errCallTimeout = fmt.Errorf("%w: the call took too long", context.DeadlineExceeded)

// answerTravels is the most that is kept of a caller's time for the answer: a round
// trip between far regions. It is a quarter of a time that is short.
const answerTravels = 250 * time.Millisecond

// shortDeadline is the timeout below which a call can expire on a healthy service. It is
// a little less than a second, so that the usual timeout of one second is not short.
const shortDeadline = 900 * time.Millisecond

type shortDeadlineKey struct{}

// withShortDeadline marks a call whose timeout is not reported as a failure of the node.
func withShortDeadline(ctx context.Context) context.Context {
	return context.WithValue(ctx, shortDeadlineKey{}, true)
}

// limitTime gives a call a deadline. If the client sent a timeout, the deadline is a little earlier
// than the client's, and at most Config.MaxDeadline away. Otherwise it is Config.Deadline away.
func (s *Server) limitTime(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := s.cfg.Deadline
	if end, ok := ctx.Deadline(); ok {
		timeout := time.Until(end)
		if limit = timeToServe(timeout, s.cfg.MaxDeadline); timeout < shortDeadline {
			ctx = withShortDeadline(ctx)
		}
	}
	return deadline.WithTimeoutCause(ctx, limit, errCallTimeout)
}

// limitPeerStream gives another node's stream the deadline of a unary call.
func (s *Server) limitPeerStream(ctx context.Context, conn connect.StreamingHandlerConn, next connect.StreamingHandlerFunc) error {
	ctx, cancel := s.limitTime(ctx)
	defer cancel()
	return next(ctx, conn)
}

// timeToServe is how long a call may take whose caller waits for patience. It ends
// so long before that the answer arrives: one that surely did nothing is worth more
// than a guess.
func timeToServe(patience, longest time.Duration) time.Duration {
	return min(longest, patience-min(patience/4, answerTravels))
}
