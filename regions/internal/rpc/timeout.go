package rpc

import (
	"context"
	"fmt"
	"time"

	"likewise/regions/internal/deadline"
)

const (
	// NetworkReserve is the longest part of a client's timeout that is reserved for the reply to
	// reach the client. It is one round trip between distant regions.
	NetworkReserve = 250 * time.Millisecond

	// shortTimeout is the client's timeout below which a call can expire on a healthy service. It is
	// a little less than a second, so that the common timeout of one second is not short.
	shortTimeout = 900 * time.Millisecond
)

// ErrTimeout is the cause of a context whose call has run out of time.
var ErrTimeout = fmt.Errorf("%w: the call took too long", context.DeadlineExceeded)

// Timeout returns an Interceptor that gives each call a deadline. A call without a client's timeout
// gets standard. A call with a client's timeout gets TimeToServe(timeout, longest).
func Timeout(standard, longest time.Duration) Interceptor {
	return func(ctx context.Context, call *Call, next Handler) error {
		limit := standard
		if end, ok := ctx.Deadline(); ok {
			timeout := time.Until(end)
			limit = TimeToServe(timeout, longest)
			if timeout < shortTimeout {
				ctx = WithShortDeadline(ctx)
			}
		}
		ctx, cancel := deadline.WithTimeoutCause(ctx, limit, ErrTimeout)
		defer cancel()
		return next(ctx, call)
	}
}

// TimeToServe returns how long a node may work on a call whose client waits for timeout. The result
// is at most longest. The node stops before the client does, so that the client receives the error
// "nothing was changed". The client's own timeout would leave the outcome unknown.
func TimeToServe(timeout, longest time.Duration) time.Duration {
	return min(longest, timeout-min(timeout/4, NetworkReserve))
}

type shortDeadlineKey struct{}

// WithShortDeadline marks a call whose timeout is not the node's fault. An Observer reports a
// timeout of such a call as canceled.
func WithShortDeadline(ctx context.Context) context.Context {
	return context.WithValue(ctx, shortDeadlineKey{}, true)
}
