package rpc

import (
	"context"
	"fmt"
	"time"
)

const (
	// NetworkReserve is the most time that a node subtracts from a client's timeout, to leave time for the reply
	// to reach the client. It equals one round trip between distant regions.
	NetworkReserve = 250 * time.Millisecond

	// shortTimeout is the shortest client timeout that a healthy node is expected to meet. A call that misses a
	// shorter timeout is logged and counted as connect.CodeCanceled, not as a failure of the node. The value is
	// just under one second, so that the common timeout of one second does not count as short.
	shortTimeout = 900 * time.Millisecond
)

// ErrTimeout is the cause of a context whose call has run out of time.
var ErrTimeout = fmt.Errorf("%w: the call took too long", context.DeadlineExceeded)

// Timeout returns an Interceptor that gives each call a deadline. A call without a client timeout may run for
// defaultTimeout. Any other call may run slightly shorter than its client's timeout, and at most for maxTimeout.
// The upload of the request's body counts against the deadline.
func Timeout(defaultTimeout, maxTimeout time.Duration) Interceptor {
	return func(ctx context.Context, call *Call, next Handler) error {
		limit := defaultTimeout
		if end, ok := ctx.Deadline(); ok {
			timeout := time.Until(end)
			limit = TimeToServe(timeout, maxTimeout)
			if timeout < shortTimeout {
				ctx = WithShortDeadline(ctx)
			}
		} else if !call.Began.IsZero() {
			limit -= time.Since(call.Began)
			if limit < defaultTimeout/2 { // a slow upload must not raise the alert for a slow node
				ctx = WithShortDeadline(ctx)
			}
		}

		ctx, cancel := context.WithTimeoutCause(ctx, limit, ErrTimeout)
		defer cancel()
		return next(ctx, call)
	}
}

// TimeToServe returns how long a node may work on a call: slightly less than the client's timeout, and at most
// maxTimeout. The margin lets the node's error reach the client in time, so that the client learns whether its
// write was applied.
func TimeToServe(timeout, maxTimeout time.Duration) time.Duration {
	return min(maxTimeout, timeout-min(timeout/4, NetworkReserve))
}

type shortDeadlineKey struct{}

// WithShortDeadline marks a call whose client chose a deadline that even a healthy node may miss. If such a call
// times out, an Observer logs and counts it as connect.CodeCanceled, not as a failure of the node.
func WithShortDeadline(ctx context.Context) context.Context {
	return context.WithValue(ctx, shortDeadlineKey{}, true)
}
