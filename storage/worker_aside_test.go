package storage

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// regional is a database that answers at once but for slots that are lost: their
// attempts end by a timeout.
type regional struct {
	mu       sync.Mutex
	lost     map[Slot]bool // guarded by mu
	inFlight map[Slot]int  // guarded by mu
	most     int           // guarded by mu; attempts in flight at once
	twice    bool          // guarded by mu; two of a slot were
	tried    map[Slot]int  // guarded by mu
}

func losing(lost ...Slot) *regional {
	r := &regional{lost: map[Slot]bool{}, inFlight: map[Slot]int{}, tried: map[Slot]int{}}
	for _, slot := range lost {
		r.lost[slot] = true
	}
	return r
}

func (r *regional) attempt(ctx context.Context, sets []Set) *failure {
	slot := sets[0].Slot
	lost := r.begin(slot)
	defer r.end(slot)
	if !lost {
		sleep(10 * time.Millisecond)
		return nil
	}
	select {
	case <-time.After(statementTimeout):
		return &failure{class: outage, err: errors.New("the statement timed out")}
	case <-ctx.Done():
		return &failure{class: outage, err: context.Cause(ctx)}
	}
}

func (r *regional) begin(slot Slot) (lost bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight[slot]++
	r.tried[slot]++
	r.twice = r.twice || r.inFlight[slot] > 1
	sum := 0
	for _, n := range r.inFlight {
		sum += n
	}
	r.most = max(r.most, sum)
	return r.lost[slot]
}

func (r *regional) end(slot Slot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight[slot]--
}

func (r *regional) triesAt(slot Slot) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tried[slot]
}

func (r *regional) heal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.lost)
}

// kept has a caller set a slot again and again, each time for as long as a caller
// waits, until stop is closed.
func kept(t *testing.T, wg *sync.WaitGroup, c *committer, slot Slot, stop <-chan struct{}) {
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

// R43: a region that has lost its quorum costs its own slots, and of the others'
// time no more than slowAfter for each of them, once.
func TestLostSlotsHoldTheOthersOnce(t *testing.T) {
	t.Parallel()
	db := losing(7, 8, 9)
	inBubbleBySlots(t, CommitterConfig{Workers: 1}, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
		stop := make(chan struct{})
		var wg sync.WaitGroup
		for _, slot := range []Slot{7, 8, 9} {
			kept(t, &wg, c, slot, stop)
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
		require.LessOrEqual(t, held, 3, "each of the lost holds the loop once")
		require.Greater(t, db.triesAt(7), 5, "and is tried on")

		db.heal()
		sleep(6 * time.Second)
		for _, slot := range []Slot{7, 8, 9} {
			require.NoError(t, within(t, c, slot, time.Second))
		}
		close(stop)
		wg.Wait()
		synctest.Wait()
		require.Empty(t, c.unhealthy, "a success ends suspicion")
	})
	require.False(t, db.twice, "one batch of a slot at a time")
	require.LessOrEqual(t, db.most, 1+retriesPerWorker, "as many attempts as there are connections")
}

// holding is a database in which others hold the heads of some slots.
type holding struct {
	*scripted
	held map[Slot]bool
}

// holdingMany holds more than there are places to wait for them in.
func holdingMany() holding {
	h := holding{held: map[Slot]bool{}}
	for slot := range Slot(2 * retriesPerWorker) {
		h.held[slot] = true
	}
	h.scripted = &scripted{attempt: func(_ context.Context, sets []Set) *failure {
		if slices.ContainsFunc(sets, func(set Set) bool { return h.held[set.Slot] }) {
			sleep(headTimeout)
			return &failure{class: outage, err: &pgconn.PgError{Code: "55P03"}}
		}
		sleep(time.Millisecond)
		return nil
	}}
	return h
}

func (h holding) freeHeads(_ context.Context, slots []Slot) ([]Slot, error) {
	return slices.DeleteFunc(slots, func(slot Slot) bool { return h.held[slot] }), nil
}

// inHolding sets 40 slots, and tells how long each time took that was not held.
func inHolding(t *testing.T, set func(slot Slot, once func()), judge func(slot Slot, took time.Duration)) {
	t.Helper()
	db := holdingMany()
	synctest.Test(t, func(t *testing.T) {
		running(t, CommitterConfig{Workers: 1}, false, db, func(t *testing.T, c *committer) {
			var all sync.WaitGroup
			all.Go(func() { assert.NoError(t, within(t, c, 255, time.Second)) })
			synctest.Wait() // what comes now is one batch
			for slot := range Slot(40) {
				all.Go(func() {
					set(slot, func() {
						began := time.Now()
						if err := within(t, c, slot, 5*time.Second); !db.held[slot] {
							assert.NoError(t, err)
							judge(slot, time.Since(began))
						}
					})
				})
			}
			all.Wait()
		})
	})
}

// Of many slots in a batch some are held by others. The rest waits with them once, and
// goes on as soon as it is known which those are.
func TestHeldSlotsHoldTheirBatchOnce(t *testing.T) {
	t.Parallel()
	inHolding(t, func(_ Slot, once func()) { once() }, func(slot Slot, took time.Duration) {
		assert.Equal(t, time.Millisecond+headTimeout+time.Millisecond, took, "slot %d", slot)
	})
}

// The places in which held slots are waited for are no others' way.
func TestWhatIsFreeDoesNotWaitForAPlaceBehindHeldSlots(t *testing.T) {
	t.Parallel()
	inHolding(t, func(slot Slot, once func()) {
		sleep(time.Duration(slot*37%40) * 50 * time.Millisecond)
		for range 50 {
			once()
			sleep(20 * time.Millisecond)
		}
	}, func(slot Slot, took time.Duration) {
		assert.LessOrEqual(t, took, slowAfter+headTimeout+10*time.Millisecond, "slot %d", slot)
	})
}

// Who has less time than the last attempt at a slot took is refused at once, but not for
// ever: somebody must find out that it is well again.
func TestASlotThatIsWellAgainIsServedToWhoHasLittleTime(t *testing.T) {
	t.Parallel()
	well := false
	db := &scripted{attempt: func(context.Context, []Set) *failure {
		if well {
			return nil
		}
		sleep(statementTimeout)
		return &failure{class: outage, err: &pgconn.PgError{Code: "57014"}}
	}}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		require.Error(t, within(t, c, 7, 5*time.Second))
		well = true
		require.Error(t, within(t, c, 7, 250*time.Millisecond), "it is as if nothing had changed")
		sleep(quarantineTime)
		require.NoError(t, within(t, c, 7, 250*time.Millisecond))
		require.NoError(t, within(t, c, 7, 250*time.Millisecond))
	})
}

// More slots are lost than there are places: connections stay bounded, and every
// caller has an answer in time.
func TestManyLostSlotsTakeNoMoreThanTheirPlaces(t *testing.T) {
	t.Parallel()
	lost := []Slot{10, 11, 12, 13, 14, 15, 16, 17, 18, 19}
	db := losing(lost...)
	inBubbleBySlots(t, CommitterConfig{Workers: 1}, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
		stop := make(chan struct{})
		var wg sync.WaitGroup
		for _, slot := range lost {
			kept(t, &wg, c, slot, stop)
		}
		sleep(30 * time.Second) // each has been found out
		for range 200 {
			require.NoError(t, within(t, c, 1, 50*time.Millisecond))
			sleep(50 * time.Millisecond)
		}
		close(stop)
		wg.Wait()
	})
	require.False(t, db.twice)
	require.LessOrEqual(t, db.most, 1+retriesPerWorker)
}

// What is slow, but no more, is left to itself and keeps the order of its key.
func TestAnAttemptThatTakesLongIsLeftToItself(t *testing.T) {
	t.Parallel()
	var order []Reaction
	db := &scripted{attempt: func(_ context.Context, sets []Set) *failure {
		if sets[0].Slot == 7 {
			sleep(2 * time.Second)
			for _, set := range sets {
				order = append(order, set.Desired)
			}
		}
		return nil
	}}
	inBubbleBySlots(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		var wg sync.WaitGroup
		want := []Reaction{Like, Dislike, None, Like, None}
		for i, desired := range want {
			wg.Go(func() {
				sleep(time.Duration(i) * 300 * time.Millisecond)
				_, err := c.set(t.Context(), Set{Slot: 7, Video: "cat", User: "ann", Desired: desired})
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
		require.Empty(t, c.running, "places are given back")
	})
}
