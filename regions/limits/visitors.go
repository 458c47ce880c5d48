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

// ReceiveFromVisitor is Receive for a write by a visitor (a browser without an account). It also applies the limits of
// the visitor's IP address, because one person could otherwise escape the limits by registering as many visitors.
func (l *Limiter) ReceiveFromVisitor(ctx context.Context, address string, set storage.Set, commit SetFunc) (storage.Result, error) {
	return l.Receive(ctx, set, func(ctx context.Context, set storage.Set) (storage.Result, error) {
		return l.addresses.charge(ctx, address, set, l.receivingByAddress, commit)
	})
}
