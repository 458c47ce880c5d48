package sqlstore

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"likewise/storage"
)

const (
	// maxSharedKeys is the number of keys at which a shared read accepts no more callers.
	maxSharedKeys = 2000
	// The next statement starts when the running statement ends, or after an interval between these two bounds.
	minReadInterval = 10 * time.Millisecond
	maxReadInterval = 50 * time.Millisecond
)

// reactionKeys holds the keys that one statement reads. The three slices have one element for each key.
type reactionKeys struct {
	slots         []int64
	videos, users []string
}

// reactionRow is the result of a statement for one key.
type reactionRow struct {
	storage.VideoReaction
	updatedAt time.Time       // set by read_own_reactions, if the key has a row
	counts    *storage.Counts // set by read_reactions_with_counts, if the counts can include the row's reaction
}

// readQueue lets concurrent callers read their reactions with one statement, as concurrent writes share one transaction.
//
// A caller that finds the queue idle gets a statement at once. Callers that arrive while a statement runs share the
// next statement. A caller never joins a running statement, whose snapshot may lack a write that the caller has seen.
type readQueue struct {
	query   func(context.Context, reactionKeys) ([]reactionRow, error)
	turn    chan struct{} // a lock that delays the next statement until the newest one ends, or has run for q.interval()
	running chan struct{} // a semaphore that limits the concurrent statements
	latency atomic.Int64  // the duration of the last statement

	mu     sync.Mutex
	newest *sharedRead // guarded by mu; nil before the first read
}

// sharedRead is one statement and its callers.
type sharedRead struct {
	cancel context.CancelFunc

	// readQueue.mu guards the next three fields.
	keys    reactionKeys
	callers int
	closed  bool // no caller may join: the statement has started, or all its callers have left

	done chan struct{} // closed after rows and err are set
	rows []reactionRow
	err  error
}

// newReadQueue returns a queue that calls query for at most the given number of statements at once.
func newReadQueue(statements int, query func(context.Context, reactionKeys) ([]reactionRow, error)) *readQueue {
	return &readQueue{query: query, turn: make(chan struct{}, 1), running: make(chan struct{}, statements)}
}

// read returns one row for each key. If ctx ends, read returns at once, and the statement continues for its other callers.
func (q *readQueue) read(ctx context.Context, user storage.UserID, keys []storage.Key) ([]reactionRow, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	shared, first := q.join(user, keys)
	defer q.leave(shared)

	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-shared.done:
	}

	if shared.err != nil {
		return nil, shared.err
	}
	return shared.rows[first : first+len(keys)], nil
}

// join adds a caller's keys to the next statement. It returns that statement, and the index of the caller's first key.
func (q *readQueue) join(user storage.UserID, keys []storage.Key) (shared *sharedRead, first int) {
	q.mu.Lock()
	defer q.mu.Unlock()

	shared = q.newest
	if shared == nil || shared.closed || len(shared.keys.slots) >= maxSharedKeys {
		ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // no single caller owns the statement; leave cancels it
		shared = &sharedRead{cancel: cancel, done: make(chan struct{})}
		q.newest = shared
		go q.run(ctx, shared)
	}

	shared.callers++
	first = len(shared.keys.slots)
	for _, key := range keys {
		shared.keys.slots = append(shared.keys.slots, int64(key.Slot))
		shared.keys.videos = append(shared.keys.videos, string(key.Video))
		shared.keys.users = append(shared.keys.users, string(user))
	}
	return shared, first
}

// leave removes a caller from a statement. It cancels a statement that has no caller left.
func (q *readQueue) leave(shared *sharedRead) {
	q.mu.Lock()
	defer q.mu.Unlock()

	shared.callers--
	if shared.callers == 0 {
		shared.closed = true
		shared.cancel()
	}
}

// run waits until the queue may start another statement, and then runs the statement for all callers that have joined it.
func (q *readQueue) run(ctx context.Context, shared *sharedRead) {
	select {
	case q.turn <- struct{}{}:
	case <-ctx.Done():
		return
	}
	passTurn := sync.OnceFunc(func() { <-q.turn })
	defer passTurn()

	q.running <- struct{}{}
	defer func() { <-q.running }()

	q.mu.Lock()
	shared.closed = true
	q.mu.Unlock()

	timer := time.AfterFunc(q.interval(), passTurn)
	defer timer.Stop()

	defer close(shared.done)
	defer func() {
		if reason := recover(); reason != nil {
			shared.err = fmt.Errorf("the read panicked: %v\n%s", reason, debug.Stack())
		}
	}()

	began := time.Now()
	shared.rows, shared.err = q.query(ctx, shared.keys)
	if shared.err == nil {
		q.latency.Store(int64(time.Since(began)))
	}
}

// interval returns how long a running statement delays the next statement. For a distant database, this spreads
// the concurrent statements evenly over one round trip, so a caller waits only for a fraction of the round trip.
func (q *readQueue) interval() time.Duration {
	spacing := time.Duration(q.latency.Load() / int64(cap(q.running)))
	return min(max(spacing, minReadInterval), maxReadInterval)
}

// regionSet marks the regions that store some keys. It identifies each region by the region's lowest slot.
type regionSet [storage.Slots]bool

// queueFor returns the queue for a caller's keys. On CockroachDB, a statement fails if one of the regions that it reads
// is down. So callers share a queue only if they read the same regions. On PostgreSQL, all callers share one queue.
func (s *Store) queueFor(keys []storage.Key) *readQueue {
	var regions regionSet
	if _, placement := s.DB.SQL.ForSlots(0); placement != nil {
		for _, key := range keys {
			regions[placement.LowestSlot(key.Slot)] = true
		}
	}

	s.queuesMu.Lock()
	defer s.queuesMu.Unlock()

	if s.queues[regions] == nil {
		s.queues[regions] = newReadQueue(s.sharedReads, s.queryReactions)
	}
	return s.queues[regions]
}
