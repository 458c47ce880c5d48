package limits

import (
	"context"

	"likewise/storage"
)

// NewVisitor returns a *storage.LimitError if an IP network has reached its hourly limit of new visitors (browsers
// without an account). Without the limit, one person could like a video many times, each time as a new visitor.
func (l *Limiter) NewVisitor(ctx context.Context, network string) error {
	if wait := l.newVisitors.take(network, 1).wait; wait > 0 {
		return l.refuse(ctx, storage.LimitVisitors, wait)
	}
	return nil
}
