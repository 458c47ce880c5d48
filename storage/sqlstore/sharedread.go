package sqlstore

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"likewise/storage"
	"likewise/storage/guard"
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
	turn    chan struct{} // a lock; the statement that started last holds it until it ends, or for q.interval()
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
	r, first := q.join(user, keys)
	defer q.leave(r)
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-r.done:
	}
	if r.err != nil {
		return nil, r.err
	}
	return r.rows[first : first+len(keys)], nil
}

// join adds a caller's keys to the next statement. It returns that statement, and the index of the caller's first key.
func (q *readQueue) join(user storage.UserID, keys []storage.Key) (r *sharedRead, first int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r = q.newest
	if !guard.ReadAfterArrival && r != nil && r.callers > 0 && len(keys) == 1 && r.keys.users[0] == string(user) && r.keys.videos[0] == string(keys[0].Video) {
		r.callers++ // the negative control joins a statement that may be running
		return r, 0
	}
	if r == nil || r.closed || len(r.keys.slots) >= maxSharedKeys {
		ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // no single caller owns the statement; leave cancels it
		r = &sharedRead{cancel: cancel, done: make(chan struct{})}
		q.newest = r
		go q.run(ctx, r)
	}
	r.callers++
	k := &r.keys
	first = len(k.slots)
	for _, key := range keys {
		k.slots, k.videos, k.users = append(k.slots, int64(key.Slot)), append(k.videos, string(key.Video)), append(k.users, string(user))
	}
	return r, first
}

// leave removes a caller from a statement. It cancels a statement that has no caller left.
func (q *readQueue) leave(r *sharedRead) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if r.callers--; r.callers == 0 {
		r.closed = true
		r.cancel()
	}
}

// run waits for the turn of a statement, and runs the statement.
func (q *readQueue) run(ctx context.Context, r *sharedRead) {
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
	r.closed = true
	q.mu.Unlock()
	defer time.AfterFunc(q.interval(), passTurn).Stop()
	defer close(r.done)
	defer func() {
		if reason := recover(); reason != nil {
			r.err = fmt.Errorf("the read panicked: %v\n%s", reason, debug.Stack())
		}
	}()
	began := time.Now()
	if r.rows, r.err = q.query(ctx, r.keys); r.err == nil {
		q.latency.Store(int64(time.Since(began)))
	}
}

// interval returns how long a running statement delays the next statement. For a distant database, this spreads
// the concurrent statements evenly over one round trip, so a caller waits only for a fraction of the round trip.
func (q *readQueue) interval() time.Duration {
	return min(max(time.Duration(q.latency.Load()/int64(cap(q.running))), minReadInterval), maxReadInterval)
}

// regionSet marks the regions that store some keys. It identifies each region by the region's lowest slot.
type regionSet [storage.Slots]bool

// queueFor returns the queue for a caller's keys. On CockroachDB, a statement fails if one of the regions that it reads
// is down. So callers share a queue only if they read the same regions. On PostgreSQL, all callers share one queue.
func (s *Store) queueFor(keys []storage.Key) *readQueue {
	var regions regionSet
	if _, placement := s.SQL.ForSlots(0); placement != nil {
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
