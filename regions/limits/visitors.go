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

// ReceiveFromVisitor is Receive for a write by a visitor (a browser without an account). It also applies the limits of
// the visitor's IP address. Otherwise one person could escape the per-user limits by registering many visitor ids.
func (l *Limiter) ReceiveFromVisitor(ctx context.Context, address string, set storage.Set, commit SetFunc) (storage.Result, error) {
	return l.Receive(ctx, set, func(ctx context.Context, set storage.Set) (storage.Result, error) {
		return l.addresses.charge(ctx, address, set, l.receivingByAddress, commit)
	})
}
