package groupcommit

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

// timedDB is a fake database whose transactions take a configurable time. It records the
// writes of each transaction.
type timedDB struct {
	serial bool // transactions run one at a time

	mu      sync.Mutex
	latency time.Duration // guarded by mu
	// guarded by mu; when the last started transaction will end, if transactions run one at a time
	free  time.Time
	in    map[storage.UserID]int  // guarded by mu; which transaction (1 is the first) held each user's write
	sizes []int                   // guarded by mu; batch size of each started transaction
	block map[storage.Slot]func() // a transaction calls the function of its slot, so a test can delay the transaction
}

func newTimedDB(d time.Duration) *timedDB {
	return &timedDB{latency: d, in: map[storage.UserID]int{}, block: map[storage.Slot]func(){}}
}

func (l *timedDB) attempt(_ context.Context, sets []storage.Set) *txn.Error {
	done, wait := l.enter(sets)
	wait()
	sleep(time.Until(done))
	return nil
}

func (l *timedDB) enter(sets []storage.Set) (done time.Time, wait func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sizes = append(l.sizes, len(sets))
	if now := time.Now(); l.free.Before(now) || !l.serial {
		l.free = now
	}
	l.free = l.free.Add(l.latency)
	wait = func() {}
	for _, set := range sets {
		l.in[set.User] = len(l.sizes)
		if f := l.block[set.Slot]; f != nil {
			wait = f
		}
	}
	return l.free, wait
}

func (l *timedDB) setLatency(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latency = d
}

func (l *timedDB) transactions() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.sizes)
}

func (l *timedDB) transactionOf(user storage.UserID) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.in[user]
}

// submitLike writes a user's like with a context that has no deadline.
func submitLike(t *testing.T, c *Committer, slot storage.Slot, user string) error {
	t.Helper()
	_, err := c.Set(t.Context(), storage.Set{Slot: slot, Video: "cat", User: storage.UserID(user), Desired: storage.Like})
	return err
}

// burst submits many writes at the same instant. It returns how many were rejected immediately.
func burst(t *testing.T, all *sync.WaitGroup, c *Committer, slot storage.Slot, many int, name string) (refused int) {
	t.Helper()
	var mu sync.Mutex
	began := time.Now()
	for i := range many {
		all.Go(func() {
			err := submitLike(t, c, slot, fmt.Sprintf("%s-%d", name, i))
			if err == nil {
				return
			}
			var overloaded *storage.OverloadedError
			if !assert.ErrorAs(t, err, &overloaded) { //nolint:testifylint // require is not for goroutines
				return
			}
			assert.Zero(t, time.Since(began), "the rejection is immediate")
			assert.Positive(t, overloaded.RetryAfter)
			mu.Lock()
			defer mu.Unlock()
			refused++
		})
	}
	synctest.Wait()
	mu.Lock()
	defer mu.Unlock()
	return refused
}

const forever = time.Hour // no deadline

// primeLatency runs enough transactions for the committer to estimate their latency.
func primeLatency(t *testing.T, c *Committer) {
	t.Helper()
	for i := range 5 {
		require.NoError(t, submitLike(t, c, 1, fmt.Sprintf("first-%d", i)))
	}
}

// tripleLoad sends writes three times as fast as the committer can commit them. Each transaction lasts for the
// duration takes. The result lists problems, such as a write that waited much longer than Config.QueueTime, or a
// batch that was not full.
func tripleLoad(t *testing.T, takes time.Duration) (found []string) {
	t.Helper()
	const limit, transactions = 16, 40
	db := newTimedDB(takes)
	db.serial = true
	cfg := Config{Workers: 1, BatchLimit: limit, RequestTimeout: forever}
	// most is the number of transactions that a write may wait for. It is about twice the number that fit into
	// QueueTime, because later writes to other slots can overtake a write, and two transactions can be in flight.
	most := 2*int(cfg.WithDefaults().QueueTime/takes) + 2
	inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
		primeLatency(t, c)
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "first"))
		sleep(takes / (6 * limit)) // so that no write arrives exactly when a transaction ends
		var mu sync.Mutex
		refused := 0
		for i := range 3 * limit * transactions {
			inFlight := db.transactions()
			all.Go(func() {
				user := fmt.Sprintf("user-%d", i)
				err := submitLike(t, c, storage.Slot(i%storage.Slots), user)
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					refused++
					return
				}
				if between := db.transactionOf(storage.UserID(user)) - inFlight - 1; between > most {
					found = append(found, fmt.Sprintf("%s arrived during transaction %d and waited for %d more transactions", user, inFlight, between))
				}
			})
			sleep(takes / (3 * limit))
		}
		all.Wait()
		if asked := 3 * limit * transactions; refused < asked*2/5 || refused > asked*7/10 {
			found = append(found, fmt.Sprintf("%d of %d were refused: want two thirds", refused, asked))
		}
	})
	for i, n := range db.sizes[7 : 7+transactions] { // the first seven transactions ran before the overload
		if n != limit {
			found = append(found, fmt.Sprintf("transaction %d had %d writes", i+8, n))
		}
	}
	return found
}

// R54: under overload, admitted writes finish quickly, and rejected writes do not slow them down.
func TestAdmissionBoundsQueueTimeUnderOverload(t *testing.T) {
	t.Parallel()
	for _, takes := range []time.Duration{5 * time.Millisecond, 60 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(takes.String(), func(t *testing.T) {
			t.Parallel()
			require.Empty(t, tripleLoad(t, takes))
		})
	}
}

// A write that fits into the next batch is admitted, however slow transactions are.
func TestAdmissionAcceptsWritesThatFitNextBatch(t *testing.T) {
	t.Parallel()
	db := newTimedDB(2 * time.Second)
	cfg := Config{Workers: 1, BatchLimit: 8, RequestTimeout: forever}
	inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
		primeLatency(t, c)
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "alone"))
		sleep(slowAfter / 5)
		require.Zero(t, burst(t, &all, c, 2, 8, "concurrent"))
		require.Zero(t, burst(t, &all, c, 3, 8, "next"))
		require.Equal(t, 8, burst(t, &all, c, 4, 8, "later"))
		all.Wait()
		require.Zero(t, burst(t, &all, c, 4, 1, "idle again"))
		all.Wait()
	})
	require.Equal(t, []int{1, 1, 1, 1, 1, 1, 8, 8, 1}, db.sizes)
}

// Callers that wait for each reply before their next write do not overload a healthy database.
func TestAdmissionAcceptsClosedLoopCallers(t *testing.T) {
	t.Parallel()
	for _, callers := range []int{256, 2048} {
		t.Run(fmt.Sprint(callers), func(t *testing.T) {
			t.Parallel()
			db := newTimedDB(40 * time.Millisecond) // a slow disk
			cfg := Config{Workers: 1, RequestTimeout: forever}
			inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
				var all sync.WaitGroup
				for caller := range callers {
					all.Go(func() {
						for turn := range 20 {
							assert.NoError(t, submitLike(t, c, storage.Slot((caller*7+turn*13)%storage.Slots), fmt.Sprintf("%d-%d", caller, turn)))
						}
					})
				}
				all.Wait()
			})
		})
	}
}

// When a slow database becomes fast again, the committer stops refusing writes within three transactions.
func TestAdmissionRecoversWhenLatencyDrops(t *testing.T) {
	t.Parallel()
	db := newTimedDB(time.Second)
	cfg := Config{Workers: 1, BatchLimit: 4, RequestTimeout: forever}
	inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
		primeLatency(t, c)
		db.setLatency(5 * time.Millisecond)
		before, last, refused := db.transactions(), 0, 0
		for range 20 {
			var all sync.WaitGroup
			require.Zero(t, burst(t, &all, c, 1, 1, "before"))
			if n := burst(t, &all, c, 1, 20, "many"); n > 0 {
				refused, last = refused+n, db.transactions()-before
			}
			all.Wait()
		}
		require.Positive(t, refused, "the latency estimate is still high at first")
		require.LessOrEqual(t, last, 3)
	})
}

// While a slot's failed transaction is retried, the slot queues at most one batch of writes. These queued writes do
// not cause writes to other slots to be refused.
func TestAdmissionLimitsBlockedSlotToOneBatch(t *testing.T) {
	t.Parallel()
	const blocked = 7
	db := newTimedDB(150 * time.Millisecond)
	var release chan struct{} // must be created inside the synctest bubble
	tries := 0
	attempt := func(ctx context.Context, sets []storage.Set) *txn.Error {
		if sets[0].Slot != blocked {
			return db.attempt(ctx, sets)
		}
		if tries++; tries == 1 {
			return &txn.Error{Class: sqldb.Outage, Err: errors.New("lock timeout")}
		}
		<-release
		return nil
	}
	cfg := Config{Workers: 1, BatchLimit: 4, RequestTimeout: forever}
	inBubble(t, cfg, &scripted{attempt: attempt}, func(t *testing.T, c *Committer) {
		release = make(chan struct{})
		primeLatency(t, c)
		var all, others sync.WaitGroup
		require.Zero(t, burst(t, &all, c, blocked, 1, "first"))
		sleep(time.Second) // meanwhile the write fails once, and its retry blocks
		require.Equal(t, 6, burst(t, &all, c, blocked, 10, "stuck"))
		for i := range 10 {
			require.Zero(t, burst(t, &others, c, 1, 1, fmt.Sprintf("alone-%d", i)))
			require.Zero(t, burst(t, &others, c, 2, 4, fmt.Sprintf("next-%d", i)), "these writes fit the next batch, despite the blocked slot's queue")
			others.Wait()
		}
		close(release)
		all.Wait()
		db.setLatency(5 * time.Millisecond)
		primeLatency(t, c)
		require.Zero(t, burst(t, &all, c, blocked, 10, "free"), "the recovered slot has the normal limit")
		all.Wait()
	})
}

// When stalled transactions occupy all database connections, the committer queues one batch of writes and refuses
// further writes, because no connection may become free in time.
func TestAdmissionQueuesOneBatchWhenTransactionsStall(t *testing.T) {
	t.Parallel()
	const first, last = 7, 7 + retriesPerWorker + 1 // one slot to stall for each database connection
	db := newTimedDB(5 * time.Millisecond)
	for slot := storage.Slot(first); slot <= last; slot++ {
		db.block[slot] = func() { sleep(10 * time.Second) }
	}
	cfg := Config{Workers: 1, BatchLimit: 4, RequestTimeout: forever}
	inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
		primeLatency(t, c)
		var all sync.WaitGroup
		for slot := storage.Slot(first); slot < last; slot++ {
			require.Zero(t, burst(t, &all, c, slot, 1, fmt.Sprint("late-", slot)))
			require.NoError(t, submitLike(t, c, 1, fmt.Sprint("concurrent-", slot)))
		}
		require.Zero(t, burst(t, &all, c, last, 1, "late"))
		sleep(slowAfter)
		require.Zero(t, burst(t, &all, c, 1, 2, "soon"), "the last transaction does not count as stalled yet")
		sleep(time.Second)
		require.Equal(t, 8, burst(t, &all, c, 2, 10, "behind"))
		all.Wait()
		primeLatency(t, c)
		require.Zero(t, burst(t, &all, c, 2, 10, "again"))
		all.Wait()
	})
}

// When each transaction holds only one slot, as on CockroachDB, every slot may queue one full batch. This holds even
// if the writes then wait longer than Config.QueueTime.
func TestAdmissionAcceptsOneBatchPerSlot(t *testing.T) {
	t.Parallel()
	const slots, limit = 8, 16
	db := newTimedDB(200 * time.Millisecond)
	cfg := Config{Workers: 1, BatchLimit: limit, RequestTimeout: forever}
	inBubbleBySlots(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
		primeLatency(t, c)
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "first"))
		for slot := range storage.Slot(slots) {
			require.Zero(t, burst(t, &all, c, slot, limit, fmt.Sprint(slot)))
		}
		require.Equal(t, 5, burst(t, &all, c, 1, 5, "more"))
		var overloaded *storage.OverloadedError
		require.ErrorAs(t, within(t, c, slots, time.Second), &overloaded, "the slot would be scheduled after the deadline")
		require.GreaterOrEqual(t, overloaded.RetryAfter, slots*200*time.Millisecond)
		all.Wait()
	})
	require.Len(t, db.sizes, 5+1+slots)
	for _, n := range db.sizes[6:] {
		require.Equal(t, limit, n)
	}
}

// Other slots do not wait for a slow transaction to end, so one slow slot must not cause
// their writes to be rejected.
func TestAdmissionIgnoresLatencyOfSlowSlot(t *testing.T) {
	t.Parallel()
	const slow = 7
	db := newTimedDB(100 * time.Millisecond)
	db.block[slow] = func() { sleep(2 * time.Second) }
	inBubbleBySlots(t, Config{Workers: 1}, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
		for i := range 5 {
			require.NoError(t, submitLike(t, c, slow, fmt.Sprint(i)))
		}
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "first"))
		require.NoError(t, within(t, c, 2, 3*slowAfter))
		all.Wait()
	})
}
