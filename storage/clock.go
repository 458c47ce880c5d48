package storage

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// clockWindow is how long a Clock collects samples of the database's time before it starts a new window.
// A sample is used for at most two windows, which limits the error from clock drift: 6 ms at 100 ppm.
const clockWindow = 30 * time.Second

// Clock estimates the current time on the database's primary. It takes recent timestamps from the primary, adds the
// time elapsed since each arrived, and uses the latest result. It never uses the node's wall clock, which may be
// wrong. The zero Clock is ready to use. It is safe for concurrent use.
type Clock struct {
	mu     sync.Mutex
	older  clockSample // guarded by mu; highest sample of the previous window
	newer  clockSample // guarded by mu; highest sample of the current window
	rotate time.Time   // guarded by mu; when newer becomes older
}

// clockSample pairs a database time with the local time at which it was observed.
type clockSample struct{ database, local time.Time }

// at extrapolates the database's time from the sample to a local time.
func (s clockSample) at(local time.Time) time.Time {
	if s.database.IsZero() {
		return time.Time{}
	}
	return s.database.Add(local.Sub(s.local))
}

// Observe records a time reported by the primary. It ignores the zero time.
func (c *Clock) Observe(t time.Time) {
	if t.IsZero() {
		return
	}

	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()

	if now.After(c.rotate) {
		c.older = c.newer
		c.newer = clockSample{}
		c.rotate = now.Add(clockWindow)
	}

	if t.After(c.newer.at(now)) {
		c.newer = clockSample{database: t.Round(0), local: now} // Round(0) strips the monotonic clock reading
	}
}

// Now estimates the primary's current time. It returns the zero time before the first call of Observe.
func (c *Clock) Now() time.Time {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()

	return Later(c.newer.at(now), c.older.at(now))
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Earlier returns the earlier of two times.
func Earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// SleepJitter sleeps for a random time between least and most, or until ctx ends. The jitter
// desynchronizes callers that started together.
func SleepJitter(ctx context.Context, least, most time.Duration) {
	Sleep(ctx, least+rand.N(max(most-least, 1))) //nolint:gosec // jitter
}

// Sleep waits for a duration. It returns false as soon as ctx ends.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
