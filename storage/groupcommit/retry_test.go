package groupcommit

import (
	"context"
	"errors"
	"slices"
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

// partialOutageDB is a fake database in which attempts on unavailable slots time out. Other
// attempts succeed quickly.
type partialOutageDB struct {
	mu          sync.Mutex
	lost        map[storage.Slot]bool // guarded by mu
	inFlight    map[storage.Slot]int  // guarded by mu
	maxInFlight int                   // guarded by mu; peak number of concurrent attempts
	overlapped  bool                  // guarded by mu; a slot had two concurrent attempts
	tried       map[storage.Slot]int  // guarded by mu
}

func newPartialOutageDB(lost ...storage.Slot) *partialOutageDB {
	r := &partialOutageDB{lost: map[storage.Slot]bool{}, inFlight: map[storage.Slot]int{}, tried: map[storage.Slot]int{}}
	for _, slot := range lost {
		r.lost[slot] = true
	}
	return r
}

func (r *partialOutageDB) attempt(ctx context.Context, sets []storage.Set) *txn.Error {
	slot := sets[0].Slot
	lost := r.begin(slot)
	defer r.end(slot)
	if !lost {
		sleep(10 * time.Millisecond)
		return nil
	}
	select {
	case <-time.After(statementTimeout):
		return &txn.Error{Class: sqldb.Outage, Err: errors.New("the statement timed out")}
	case <-ctx.Done():
		return &txn.Error{Class: sqldb.Outage, Err: context.Cause(ctx)}
	}
}

func (r *partialOutageDB) begin(slot storage.Slot) (lost bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight[slot]++
	r.tried[slot]++
	r.overlapped = r.overlapped || r.inFlight[slot] > 1
	sum := 0
	for _, n := range r.inFlight {
		sum += n
	}
	r.maxInFlight = max(r.maxInFlight, sum)
	return r.lost[slot]
}

func (r *partialOutageDB) end(slot storage.Slot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight[slot]--
}

func (r *partialOutageDB) triesAt(slot storage.Slot) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tried[slot]
}

func (r *partialOutageDB) heal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.lost)
}

// keepWriting starts a caller that writes to a slot until stop is closed. Each write has a 5
// s timeout.
func keepWriting(t *testing.T, wg *sync.WaitGroup, c *Committer, slot storage.Slot, stop <-chan struct{}) {
	t.Helper()
	wg.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				_ = within(t, c, slot, 5*time.Second)
				sleep(50 * time.Millisecond)
			}
		}
	})
}

// R43: when a region loses its quorum, only its own slots fail. Each of these slots delays
// other slots once, by at most slowAfter.
func TestUnavailableSlotsDelayOtherSlotsOnce(t *testing.T) {
	t.Parallel()
	db := newPartialOutageDB(7, 8, 9)
	inBubbleBySlots(t, Config{Workers: 1}, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
		stop := make(chan struct{})
		var wg sync.WaitGroup
		for _, slot := range []storage.Slot{7, 8, 9} {
			keepWriting(t, &wg, c, slot, stop)
		}
		held := 0
		for began := time.Now(); time.Since(began) < time.Minute; {
			asked := time.Now()
			require.NoError(t, within(t, c, 1, 5*time.Second))
			took := time.Since(asked)
			require.LessOrEqual(t, took, 3*slowAfter+50*time.Millisecond)
			if took > 100*time.Millisecond {
				held++
			}
			sleep(20 * time.Millisecond)
		}
		require.LessOrEqual(t, held, 3, "each unavailable slot delays other slots once")
		require.Greater(t, db.triesAt(7), 5, "an unavailable slot is still retried")

		db.heal()
		sleep(6 * time.Second)
		for _, slot := range []storage.Slot{7, 8, 9} {
			require.NoError(t, within(t, c, slot, time.Second))
		}
		close(stop)
		wg.Wait()
		synctest.Wait()
		require.Empty(t, c.unhealthy, "a success makes a slot healthy again")
	})
	require.False(t, db.overlapped, "one batch of a slot at a time")
	require.LessOrEqual(t, db.maxInFlight, 1+retriesPerWorker, "as many attempts as there are connections")
}

// lockedHeadsDB is a fake database in which other nodes hold the write locks of some slots.
type lockedHeadsDB struct {
	*scripted
	held map[storage.Slot]bool
}

// newLockedHeadsDB returns a fake database with more locked slots than the committer has connections for retries.
func newLockedHeadsDB() lockedHeadsDB {
	h := lockedHeadsDB{held: map[storage.Slot]bool{}}
	for slot := range storage.Slot(2 * retriesPerWorker) {
		h.held[slot] = true
	}
	h.scripted = &scripted{attempt: func(_ context.Context, sets []storage.Set) *txn.Error {
		if slices.ContainsFunc(sets, func(set storage.Set) bool { return h.held[set.Slot] }) {
			sleep(headLockTimeout)
			return outage("55P03")
		}
		sleep(time.Millisecond)
		return nil
	}}
	return h
}

func (h lockedHeadsDB) UnlockedSlots(_ context.Context, slots []storage.Slot) ([]storage.Slot, error) {
	return slices.DeleteFunc(slots, func(slot storage.Slot) bool { return h.held[slot] }), nil
}

// writeWithLockedHeads writes to 40 slots. It calls check with the latency of each write to
// an unlocked slot.
func writeWithLockedHeads(t *testing.T, set func(slot storage.Slot, once func()), check func(slot storage.Slot, took time.Duration)) {
	t.Helper()
	db := newLockedHeadsDB()
	synctest.Test(t, func(t *testing.T) {
		withCommitter(t, Config{Workers: 1}, false, db, func(t *testing.T, c *Committer) {
			var all sync.WaitGroup
			all.Go(func() { assert.NoError(t, within(t, c, 255, time.Second)) })
			synctest.Wait() // the following writes form one batch
			for slot := range storage.Slot(40) {
				all.Go(func() {
					set(slot, func() {
						began := time.Now()
						if err := within(t, c, slot, 5*time.Second); !db.held[slot] {
							assert.NoError(t, err)
							check(slot, time.Since(began))
						}
					})
				})
			}
			all.Wait()
		})
	})
}

// Other nodes have locked some slots of a batch. The unlocked slots wait for one lock
// timeout, and proceed as soon as the committer knows which slots are locked.
func TestLockedSlotsDelayTheirBatchOnce(t *testing.T) {
	t.Parallel()
	writeWithLockedHeads(t, func(_ storage.Slot, once func()) { once() }, func(slot storage.Slot, took time.Duration) {
		assert.Equal(t, time.Millisecond+headLockTimeout+time.Millisecond, took, "slot %d", slot)
	})
}

// The retries of slots that other nodes have locked occupy all connections for retries. Writes to unlocked slots
// must still commit promptly.
func TestUnlockedSlotsDoNotWaitForRetryLimit(t *testing.T) {
	t.Parallel()
	writeWithLockedHeads(t, func(slot storage.Slot, once func()) {
		sleep(time.Duration(slot*37%40) * 50 * time.Millisecond)
		for range 50 {
			once()
			sleep(20 * time.Millisecond)
		}
	}, func(slot storage.Slot, took time.Duration) {
		assert.LessOrEqual(t, took, slowAfter+headLockTimeout+10*time.Millisecond, "slot %d", slot)
	})
}

// After a statement timeout, a slot refuses writes with short deadlines, but only for quarantineTime. Otherwise, if
// all deadlines were short, no transaction would run again to show that the slot has recovered.
func TestQuarantineExpiresForShortDeadlines(t *testing.T) {
	t.Parallel()
	recovered := false
	db := &scripted{attempt: func(context.Context, []storage.Set) *txn.Error {
		if recovered {
			return nil
		}
		sleep(statementTimeout)
		return outage("57014")
	}}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		require.Error(t, within(t, c, 7, 5*time.Second))
		recovered = true
		require.Error(t, within(t, c, 7, 250*time.Millisecond), "the slot is still quarantined")
		sleep(quarantineTime)
		require.NoError(t, within(t, c, 7, 250*time.Millisecond))
		require.NoError(t, within(t, c, 7, 250*time.Millisecond))
	})
}

// More slots are unavailable than the committer can retry concurrently. The number of
// connections stays bounded, and every caller gets a reply in time.
func TestUnavailableSlotsStayWithinRetryLimit(t *testing.T) {
	t.Parallel()
	for workers, unavailable := range map[int]storage.Slot{1: 10, 32: 200} {
		var lost []storage.Slot
		for i := range unavailable {
			lost = append(lost, 10+i)
		}
		db := newPartialOutageDB(lost...)
		inBubbleBySlots(t, Config{Workers: workers}, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
			stop := make(chan struct{})
			var wg sync.WaitGroup
			for _, slot := range lost {
				keepWriting(t, &wg, c, slot, stop)
			}
			sleep(30 * time.Second) // by now every unavailable slot is marked unhealthy
			for range 200 {
				require.NoError(t, within(t, c, 1, 50*time.Millisecond))
				sleep(50 * time.Millisecond)
			}
			close(stop)
			wg.Wait()
		})
		require.False(t, db.overlapped)
		require.LessOrEqual(t, db.maxInFlight, workers*(1+retriesPerWorker))
	}
}

// A slow but successful transaction does not block other slots, and the writes to its key
// stay in order.
func TestSlowTransactionIsIsolatedAndKeepsOrder(t *testing.T) {
	t.Parallel()
	var order []storage.Reaction
	db := &scripted{attempt: func(_ context.Context, sets []storage.Set) *txn.Error {
		if sets[0].Slot == 7 {
			sleep(2 * time.Second)
			for _, set := range sets {
				order = append(order, set.Desired)
			}
		}
		return nil
	}}
	inBubbleBySlots(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		var wg sync.WaitGroup
		want := []storage.Reaction{storage.Like, storage.Dislike, storage.None, storage.Like, storage.None}
		for i, desired := range want {
			wg.Go(func() {
				sleep(time.Duration(i) * 300 * time.Millisecond)
				_, err := c.Set(t.Context(), storage.Set{Slot: 7, Video: "cat", User: "ann", Desired: desired})
				require.NoError(t, err)
			})
		}
		sleep(slowAfter + time.Millisecond)
		for range 10 {
			require.NoError(t, within(t, c, 1, 10*time.Millisecond))
		}
		wg.Wait()
		synctest.Wait()
		require.Equal(t, want, order)
		require.Empty(t, c.unhealthy)
		require.Empty(t, c.running, "no batch is left in flight")
	})
}

// failSharedBatch sends one write to each of ten slots, in one batch. It returns their errors by slot.
func failSharedBatch(t *testing.T, c *Committer, timeout time.Duration) (errs [10]error) {
	t.Helper()
	var writes sync.WaitGroup
	writes.Go(func() { assert.NoError(t, within(t, c, 255, time.Second)) })
	synctest.Wait()
	for slot := range storage.Slot(len(errs)) {
		writes.Go(func() { errs[slot] = within(t, c, slot, timeout) })
	}
	writes.Wait()
	return errs
}

func TestFailedSharedBatchQuarantinesNoSlot(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(_ context.Context, sets []storage.Set) *txn.Error {
		if sleep(time.Millisecond); len(sets) > 1 {
			return &txn.Error{Class: sqldb.Outage, Err: errors.New("connection lost")}
		}
		return nil
	}}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		for slot, err := range failSharedBatch(t, c, 250*time.Millisecond) {
			require.ErrorAs(t, err, new(*storage.UnavailableError))
			sleep(time.Millisecond)
			require.NoError(t, within(t, c, storage.Slot(slot), 250*time.Millisecond))
		}
	})
}

// A batch hits a lock timeout on a counter shard that only the write to slot 0 needs. The writes to the batch's
// other slots must succeed when they are retried.
func TestLockedCounterShardFailsOnlyItsSlot(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(_ context.Context, sets []storage.Set) *txn.Error {
		if sleep(time.Millisecond); !slices.ContainsFunc(sets, func(set storage.Set) bool { return set.Slot == 0 }) {
			return nil
		}
		sleep(headLockTimeout)
		return outage("55P03")
	}}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		for slot, err := range failSharedBatch(t, c, 5*time.Second) {
			require.Equal(t, slot == 0, err != nil, "slot %d: %v", slot, err)
		}
	})
}
