package sqlstore

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"likewise/storage"
)

const (
	// maxSharedKeys limits how many reactions one batched query reads. Once a batch has this many keys, callers start a
	// new batch.
	maxSharedKeys = 2000
	// minReadInterval and maxReadInterval bound how long a batch of reads waits for the previous batch's query to end.
	// After that wait, the two queries run concurrently.
	minReadInterval = 10 * time.Millisecond
	maxReadInterval = 50 * time.Millisecond
)

// readRequest is one caller's part of a statement.
type readRequest struct {
	user       storage.UserID
	keys       []storage.Key
	withStates bool // the caller needs the videos' states
}

// reactionKeys holds the keys that one statement reads. The three slices have one element for each key.
type reactionKeys struct {
	slots         []int64
	videos, users []string
	withStates    bool // at least one caller needs the videos' states
}

// arguments returns the arguments of a statement: the keys, and then more.
func (k reactionKeys) arguments(more []any) []any {
	return append([]any{k.slots, k.videos, k.users}, more...)
}

// reactionRow is the result of a statement for one key. Each column sets the field of the same name.
type reactionRow struct {
	Place int // the key's position in the statement, from 1
	storage.VideoReaction
	// WrittenAt is the start of the transaction that last wrote the reaction, or zero if the reaction has no row.
	WrittenAt pgtype.Timestamptz
	// The statement's snapshot includes every write acknowledged before SnapshotTime. A standby that must not be
	// used returns NULL, which fails the scan.
	SnapshotTime time.Time

	// Tally holds the video's stored counts. The next two fields are set only with asynchronous counting.
	storage.Tally
	ProjectedAsOf pgtype.Timestamptz
	Counted       *storage.Reaction // see txn.WithUncounted
}

// readQueue lets concurrent callers read their reactions with one statement, as concurrent writes share one transaction.
//
// A caller that finds the queue idle gets a statement at once. Callers that arrive while a statement runs share the
// next statement. A caller never joins a running statement, whose snapshot may lack a write that the caller has seen.
type readQueue struct {
	query func(context.Context, reactionKeys) ([]reactionRow, error)
	// turn is a lock that spaces out the queries. A query holds the lock until it ends or has run for interval().
	turn    chan struct{}
	running chan struct{} // a semaphore that limits the concurrent statements
	// latency is the duration of the last successful query, in nanoseconds.
	latency atomic.Int64

	mu     sync.Mutex
	newest *sharedRead // guarded by mu; nil before the first read
}

// sharedRead is a batch of reads: one SQL query that fetches reactions for several concurrent callers.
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
func (q *readQueue) read(ctx context.Context, req readRequest) ([]reactionRow, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	shared, first := q.join(req)
	defer q.leave(shared)

	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-shared.done:
	}

	if shared.err != nil {
		return nil, shared.err
	}
	return shared.rows[first : first+len(req.keys)], nil
}

// join adds a caller's keys to the next statement. It returns that statement, and the index of the caller's first key.
func (q *readQueue) join(req readRequest) (shared *sharedRead, first int) {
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
	shared.keys.withStates = shared.keys.withStates || req.withStates

	first = len(shared.keys.slots)
	for _, key := range req.keys {
		shared.keys.slots = append(shared.keys.slots, int64(key.Slot))
		shared.keys.videos = append(shared.keys.videos, string(key.Video))
		shared.keys.users = append(shared.keys.users, string(req.user))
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

// interval returns how long the next query waits for a running query before it starts concurrently. The interval is the
// query latency divided by the concurrency limit. Queries to a distant database thus start evenly spaced, and a caller
// queues for only a fraction of a round trip.
func (q *readQueue) interval() time.Duration {
	spacing := time.Duration(q.latency.Load() / int64(cap(q.running)))
	return min(max(spacing, minReadInterval), maxReadInterval)
}

// regionSet is the set of CockroachDB regions that a query reads. A region's index in the array is the lowest slot that
// the region stores.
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
