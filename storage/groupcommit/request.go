package groupcommit

import (
	"fmt"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/internal/txn"
)

// request is a write whose caller waits for the reply. The atomic state decides a race: either
// the caller gives up first and the write is left out, or the write joins a COMMIT first.
type request struct {
	set               storage.Set
	arrived, deadline time.Time
	reply             chan txn.Reply // buffers the only reply
	span              trace.Span     // the caller's span, or a span that records nothing
	state             atomic.Int32
}

// The states of a request.
const (
	pending    int32 = iota // the write has certainly not been applied
	committing              // COMMIT may have been sent
	abandoned               // the caller has given up
)

// beginCommit marks the write as part of a COMMIT whose reply is expected at the time replyBy. It returns false if
// the write's caller has given up, or will time out before replyBy. The transaction must then omit the write,
// because the caller gets the error "nothing was changed".
func (r *request) beginCommit(replyBy time.Time) bool {
	included := false
	if replyBy.Before(r.deadline) {
		included = r.state.CompareAndSwap(pending, committing)
	}
	return included || !guard.AbandonedCallers
}

// rollback records that the write's COMMIT certainly failed, so a caller that gives up now learns
// that nothing was applied.
func (r *request) rollback() { r.state.CompareAndSwap(committing, pending) }

// abandon marks a write whose caller stops waiting, and returns the caller's result. If the
// write's COMMIT may have been sent and no reply has arrived, the result is ErrOutcomeUnknown.
func (r *request) abandon(cause error) (storage.Result, error) {
	previous := r.state.Swap(abandoned)
	if previous != committing {
		return storage.Result{}, cause
	}

	select {
	case reply := <-r.reply: // the reply arrived at the same moment
		return reply.Result, reply.Err
	default:
		return storage.Result{}, fmt.Errorf("%w: %w", storage.ErrOutcomeUnknown, cause)
	}
}
