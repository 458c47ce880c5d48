// Package deadline provides a context that starts its timer only when a function waits on it.
//
// Every call to a node has a deadline, but most calls read a cached count and never wait. Such a
// call needs no timer, and no registration with its parent context.
package deadline

import (
	"context"
	"sync"
	"time"
)

// WithTimeoutCause is like context.WithTimeoutCause, but it creates its timer only when Done is first called.
// The timeout still counts from the call of WithTimeoutCause.
//
// The result differs from the standard context in one case: the deadline passes and then the parent ends, both before
// any call of Done, Err or cancel. Err then returns the parent's error instead of the timeout.
func WithTimeoutCause(parent context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	c := &lazyContext{parent: parent, deadline: time.Now().Add(timeout), cause: cause}
	return c, c.cancel
}

// lazyContext is a context with a deadline that postpones creating a timer. It calls context.WithDeadlineCause only
// when Done is called, or when Err must return an error.
//
//nolint:containedctx // this type is a context
type lazyContext struct {
	parent   context.Context
	deadline time.Time
	cause    error

	mu        sync.Mutex
	timed     context.Context    // guarded by mu; nil until start is called
	stopTimer context.CancelFunc // guarded by mu; cancels timed
	canceled  bool               // guarded by mu
}

// start returns c.timed, the standard library context that does the real work. The first call creates that
// context.
func (c *lazyContext) start() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.timed != nil:
	case c.canceled:
		c.timed, c.stopTimer = context.WithCancel(context.WithoutCancel(c.parent))
		c.stopTimer()
	default:
		c.timed, c.stopTimer = context.WithDeadlineCause(c.parent, c.deadline, c.cause)
	}
	return c.timed
}

func (c *lazyContext) cancel() {
	_ = c.Err() // a context that has already ended keeps its error and cause
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.canceled = true; c.timed != nil {
		c.stopTimer()
	}
}

// Deadline implements context.Context.
func (c *lazyContext) Deadline() (time.Time, bool) {
	if earlier, ok := c.parent.Deadline(); ok && earlier.Before(c.deadline) {
		return earlier, true
	}
	return c.deadline, true
}

// Done implements context.Context.
func (c *lazyContext) Done() <-chan struct{} { return c.start().Done() }

// Err implements context.Context.
func (c *lazyContext) Err() error {
	c.mu.Lock()
	idle := c.timed == nil && !c.canceled
	c.mu.Unlock()
	if idle && c.parent.Err() == nil && time.Until(c.deadline) > 0 {
		return nil
	}
	return c.start().Err()
}

// Value implements context.Context. It must ask c.timed if that exists, because context.Cause calls Value to
// find the standard library context that holds the cause.
func (c *lazyContext) Value(key any) any {
	c.mu.Lock()
	timed := c.timed
	c.mu.Unlock()
	if timed != nil {
		return timed.Value(key)
	}
	return c.parent.Value(key)
}
