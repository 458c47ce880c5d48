package regions

import (
	"sync"
	"sync/atomic"
	"time"

	"likewise/storage"
)

// sides has one of something for each side of the database.
type sides[T any] [storage.Primary + 1]T

// fare is what the last load from a side said of it. Nothing is known of one
// that is zero.
type fare struct {
	failed bool
	lag    time.Duration // how far the last answer lay behind the Clock when it was asked for
}

// standing is how a side fares, from load to load. It is safe for concurrent
// use.
type standing struct {
	last atomic.Pointer[fare] // written while mu is held; nil before the first load

	mu    sync.Mutex
	tryAt time.Time // guarded by mu; when to try it again although it is of no use
}

func (s *standing) read() fare {
	if last := s.last.Load(); last != nil {
		return *last
	}
	return fare{}
}

func (s *standing) answered(lag time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.Store(&fare{lag: lag})
}

func (s *standing) fail(tryAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.Store(&fare{failed: true, lag: s.read().lag})
	s.tryAt = tryAt
}

// due reports whether it is time to try a side that is of no use, and puts the
// next time off to then.
func (s *standing) due(now, then time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Before(s.tryAt) {
		return false
	}
	s.tryAt = then
	return true
}
