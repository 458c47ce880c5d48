package peer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"time"

	"connectrpc.com/connect"
	"go.opentelemetry.io/otel/trace"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/proto/likewise/peer/v1/peerv1connect"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// maxAnswers limits the answers in one message, so that the message fits maxMessageBytes.
// The largest answer has a few hundred bytes.
const maxAnswers = 64

var errBatchSize = &rpc.NothingChangedError{
	Cause: &rpc.InvalidError{Field: "sets", Message: fmt.Sprintf("must hold 1 to %d writes", maxBatchWrites)},
}

// finishedWrite is the reply to the write at one index of a SetMany call.
type finishedWrite struct {
	reply

	index int
	span  trace.Span // nil if the write has no trace
}

// SetMany concurrently commits the writes that another node has forwarded, and streams back each write's result
// as soon as it is known. It returns only after all writes have finished, even if that node has disconnected.
func (s service) SetMany(ctx context.Context, req *peerv1.SetManyRequest, stream *connect.ServerStream[peerv1.SetManyResponse]) error {
	arrived := time.Now()
	items := req.GetSets()

	if err := s.admit(req.GetTopologyEpoch(), req.GetTopologyHash(), req.GetDatabaseIdentity()); err != nil {
		return err
	}
	if len(items) < 1 || len(items) > maxBatchWrites {
		return errBatchSize
	}

	// A client may give its write a very short timeout, so a timeout here must not count as a failure of this
	// node. The forwarding node still logs and counts the timeout.
	ctx, cancel := context.WithCancel(rpc.WithShortDeadline(ctx))
	defer cancel()

	finished := make(chan finishedWrite, len(items))
	commit := func(i int) {
		ctx, span := rpc.ContinueTrace(ctx, s.router.deps.Tracer, peerv1connect.PeerServiceSetManyProcedure, items[i].GetTraceparent())
		result, err := s.set(ctx, arrived, items[i])
		rpc.EndSpan(span, err)

		if errors.Is(err, rpc.ErrPanic) {
			s.router.deps.Observer.CountPanic()
		}
		finished <- finishedWrite{reply{result, err}, i, span}
	}

	if len(items) == 1 {
		commit(0) // a single write needs no other goroutine
	} else {
		for i := range items {
			go commit(i)
		}
	}

	itemErrors := s.router.deps.Observer.ItemErrors(peerv1connect.PeerServiceSetManyProcedure)
	defer itemErrors.Report()

	var sendErr error
	for remaining := len(items); remaining > 0; {
		answers := nextAnswers(ctx, finished, itemErrors)
		remaining -= len(answers)
		if remaining == 0 {
			skipNextFlush(ctx)
		}

		if err := stream.Send(&peerv1.SetManyResponse{Answers: answers}); err != nil {
			sendErr = fmt.Errorf("%w: send answers: %w", context.Canceled, err)
			cancel() // the caller no longer waits for the remaining writes
		}
	}
	return sendErr
}

// set commits one forwarded write. The write's timeout starts at [arrived], the time when this node received the
// SetMany request.
func (s service) set(ctx context.Context, arrived time.Time, item *peerv1.SetItem) (_ storage.Result, err error) {
	defer rpc.Recover(&err)
	deps := &s.router.deps

	set, err := setFromProto(item)
	if err != nil {
		return storage.Result{}, &rpc.NothingChangedError{Cause: err}
	}

	set.AwaitCommit = ctx.Done() // the timeout limits only the start of the COMMIT

	timeout := rpc.TimeToServe(time.Duration(item.GetTimeoutMicros())*time.Microsecond, deps.MaxDeadline)
	ctx, cancel := context.WithDeadlineCause(ctx, arrived.Add(timeout), rpc.ErrTimeout)
	defer cancel()

	result, err := deps.Store.Set(ctx, set)
	switch {
	case err == nil:
		deps.OnCommit(set.Video, result)
		return result, nil
	case errors.Is(err, storage.ErrOutcomeUnknown):
		return storage.Result{}, err
	case errors.Is(err, storage.ErrClosing):
		return storage.Result{}, rpc.ErrDraining
	case errors.Is(err, storage.ErrStaleMap):
		return storage.Result{}, &rpc.StaleMapError{Epoch: deps.Routes.Map().Topology().Epoch}
	default:
		return storage.Result{}, &rpc.NothingChangedError{Cause: err}
	}
}

// nextAnswers waits until a write has finished, and returns the answers of up to maxAnswers finished writes.
func nextAnswers(ctx context.Context, finished <-chan finishedWrite, itemErrors *rpc.ItemErrors) []*peerv1.SetAnswer {
	write := <-finished
	runtime.Gosched() // lets the other writes of the same commit finish, so that their answers share the message

	answers := make([]*peerv1.SetAnswer, min(1+len(finished), maxAnswers))
	for i := range answers {
		if i > 0 {
			write = <-finished
		}
		answers[i] = &peerv1.SetAnswer{Index: int32(write.index)} //nolint:gosec // the index is below maxBatchWrites

		writeCtx := ctx
		if write.span != nil { // the log line of a failed write gets the write's trace id
			writeCtx = trace.ContextWithSpan(ctx, write.span)
		}
		itemError := itemErrors.Add(writeCtx, write.err)
		if itemError != nil {
			answers[i].Outcome = &peerv1.SetAnswer_Error{Error: itemError}
		} else {
			answers[i].Outcome = &peerv1.SetAnswer_Result{Result: resultToProto(write.result)}
		}
	}
	return answers
}

// flushControl is a ResponseWriter that can skip the flush after a stream's last message. The last
// message and the end of the stream then share one network write, which saves both nodes system calls.
type flushControl struct {
	http.ResponseWriter

	skip bool
}

type flushControlKey struct{}

// withFlushControl wraps the ResponseWriter of each request in a flushControl. skipNextFlush has no effect in a
// handler without this wrapper.
func withFlushControl(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		control := &flushControl{ResponseWriter: w}
		handler.ServeHTTP(control, r.WithContext(context.WithValue(r.Context(), flushControlKey{}, control)))
	})
}

// skipNextFlush buffers the next message until the handler returns. Call it only before the last message.
func skipNextFlush(ctx context.Context) {
	if control, ok := ctx.Value(flushControlKey{}).(*flushControl); ok {
		control.skip = true
	}
}

// Flush implements http.Flusher.
func (w *flushControl) Flush() {
	if !w.skip {
		_ = http.NewResponseController(w.ResponseWriter).Flush() // the next write reports a broken connection
	}
}

// Unwrap gives http.ResponseController access to the underlying writer.
func (w *flushControl) Unwrap() http.ResponseWriter { return w.ResponseWriter }
