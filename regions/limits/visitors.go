package limits

import (
	"context"

	"likewise/storage"
)

// NewVisitor charges a network for one new visitor: a browser without an account. The limit exists because one person
// can become a new visitor, and so react again, by clearing the browser's storage.
func (l *Limiter) NewVisitor(ctx context.Context, network string) error {
	if wait := l.newVisitors.take(network, 1).wait; wait > 0 {
		return l.refuse(ctx, storage.LimitVisitors, wait)
	}
	return nil
}
