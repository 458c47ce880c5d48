package storage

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
)

// ledger is a database whose transactions take a time, and which keeps what each of
// them took.
type ledger struct {
	narrow bool // it does one after the other

	mu    sync.Mutex
	takes time.Duration   // guarded by mu
	free  time.Time       // guarded by mu; when it has done all that began, if it is narrow
	in    map[UserID]int  // guarded by mu; the transaction that took a user's set, from 1
	sizes []int           // guarded by mu; of all that began
	stuck map[Slot]func() // what an attempt at a slot waits for
}

func taking(d time.Duration) *ledger {
	return &ledger{takes: d, in: map[UserID]int{}, stuck: map[Slot]func(){}}
}

func (l *ledger) attempt(_ context.Context, sets []Set) *failure {
	done, wait := l.enter(sets)
	wait()
	sleep(time.Until(done))
	return nil
}

func (l *ledger) enter(sets []Set) (done time.Time, wait func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sizes = append(l.sizes, len(sets))
	if now := time.Now(); l.free.Before(now) || !l.narrow {
		l.free = now
	}
	l.free = l.free.Add(l.takes)
	wait = func() {}
	for _, set := range sets {
		l.in[set.User] = len(l.sizes)
		if f := l.stuck[set.Slot]; f != nil {
			wait = f
		}
	}
	return l.free, wait
}

func (l *ledger) take(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.takes = d
}

func (l *ledger) transactions() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.sizes)
}

func (l *ledger) of(user UserID) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.in[user]
}

// ask sets the reaction of a user with all the time that there is.
func ask(t *testing.T, c *committer, slot Slot, user string) error {
	t.Helper()
	_, err := c.set(t.Context(), Set{Slot: slot, Video: "cat", User: UserID(user), Desired: Like})
	return err
}

// burst has many ask at once, which no moment passes between, and returns how many
// were refused before time went on.
func burst(t *testing.T, all *sync.WaitGroup, c *committer, slot Slot, many int, name string) (refused int) {
	t.Helper()
	var mu sync.Mutex
	began := time.Now()
	for i := range many {
		all.Go(func() {
			err := ask(t, c, slot, fmt.Sprintf("%s-%d", name, i))
			if err == nil {
				return
			}
			var overloaded *OverloadedError
			if !assert.ErrorAs(t, err, &overloaded) { //nolint:testifylint // require is not for goroutines
				return
			}
			assert.Zero(t, time.Since(began), "at once")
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

// known has a worker learn how long transactions take.
func known(t *testing.T, c *committer) {
	t.Helper()
	for i := range 5 {
		require.NoError(t, ask(t, c, 1, fmt.Sprintf("first-%d", i)))
	}
}

// threefold asks for three times what a worker can do, whose transactions take a time,
// and reports what it sees that should not be: sets before which many more transactions
// waited than fit into QueueTime, and transactions that were not full.
func threefold(t *testing.T, takes time.Duration) (found []string) {
	t.Helper()
	const limit, transactions = 16, 40
	db := taking(takes)
	db.narrow = true
	cfg := CommitterConfig{Workers: 1, BatchLimit: limit, RequestTimeout: forever}
	// Who comes for a slot whose turn it is goes before others, and two run at once.
	most := 2*int(cfg.withDefaults().QueueTime/takes) + 2
	inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
		known(t, c)
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "first"))
		sleep(takes / (6 * limit)) // so that nobody comes when a transaction ends
		var mu sync.Mutex
		refused := 0
		for i := range 3 * limit * transactions {
			inFlight := db.transactions()
			all.Go(func() {
				user := fmt.Sprintf("user-%d", i)
				err := ask(t, c, Slot(i%Slots), user)
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					refused++
					return
				}
				if between := db.of(UserID(user)) - inFlight - 1; between > most {
					found = append(found, fmt.Sprintf("%s came in transaction %d, and %d were between that and its own", user, inFlight, between))
				}
			})
			sleep(takes / (3 * limit))
		}
		all.Wait()
		if asked := 3 * limit * transactions; refused < asked*2/5 || refused > asked*7/10 {
			found = append(found, fmt.Sprintf("%d of %d were refused: want two thirds", refused, asked))
		}
	})
	for i, n := range db.sizes[7 : 7+transactions] { // those before came before the crowd
		if n != limit {
			found = append(found, fmt.Sprintf("transaction %d had %d sets", i+8, n))
		}
	}
	return found
}

// R54: what is accepted is done soon, and what is not costs nothing of that.
func TestThreeTimesTooMuch(t *testing.T) {
	t.Parallel()
	for _, takes := range []time.Duration{5 * time.Millisecond, 60 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(takes.String(), func(t *testing.T) {
			t.Parallel()
			require.Empty(t, threefold(t, takes))
		})
	}
}

// However long a transaction takes, whoever fits the next one waits for that.
func TestWhoFitsTheNextTransactionIsNotRefused(t *testing.T) {
	t.Parallel()
	db := taking(2 * time.Second)
	cfg := CommitterConfig{Workers: 1, BatchLimit: 8, RequestTimeout: forever}
	inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
		known(t, c)
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "alone"))
		sleep(slowAfter / 5)
		require.Zero(t, burst(t, &all, c, 2, 8, "beside"))
		require.Zero(t, burst(t, &all, c, 3, 8, "next"))
		require.Equal(t, 8, burst(t, &all, c, 4, 8, "later"))
		all.Wait()
		require.Zero(t, burst(t, &all, c, 4, 1, "idle again"))
		all.Wait()
	})
	require.Equal(t, []int{1, 1, 1, 1, 1, 1, 8, 8, 1}, db.sizes)
}

// Many callers who each ask again when they were answered make no overload of a
// database that is well.
func TestManyCallersInTurnAreNotRefused(t *testing.T) {
	t.Parallel()
	for _, callers := range []int{256, 2048} {
		t.Run(fmt.Sprint(callers), func(t *testing.T) {
			t.Parallel()
			db := taking(40 * time.Millisecond) // a slow disk
			cfg := CommitterConfig{Workers: 1, RequestTimeout: forever}
			inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
				var all sync.WaitGroup
				for caller := range callers {
					all.Go(func() {
						for turn := range 20 {
							assert.NoError(t, ask(t, c, Slot((caller*7+turn*13)%Slots), fmt.Sprintf("%d-%d", caller, turn)))
						}
					})
				}
				all.Wait()
			})
		})
	}
}

// The guess follows the database within three transactions, and until then each of
// them is full.
func TestRefusalsEndWhenTheDatabaseIsFastAgain(t *testing.T) {
	t.Parallel()
	db := taking(time.Second)
	cfg := CommitterConfig{Workers: 1, BatchLimit: 4, RequestTimeout: forever}
	inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
		known(t, c)
		db.take(5 * time.Millisecond)
		before, last, refused := db.transactions(), 0, 0
		for range 20 {
			var all sync.WaitGroup
			require.Zero(t, burst(t, &all, c, 1, 1, "before"))
			if n := burst(t, &all, c, 1, 20, "many"); n > 0 {
				refused, last = refused+n, db.transactions()-before
			}
			all.Wait()
		}
		require.Positive(t, refused, "it was slow a moment ago")
		require.LessOrEqual(t, last, 3)
	})
}

// Neither a transaction that took long once, nor one that failed, says how long the
// next will take.
func TestOneSlowTransactionKeepsNobodyOut(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]*failure{
		"it commits": nil,
		"it fails":   {class: outage, err: errors.New("the lock was not to be had")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const slow = 7
			db := taking(5 * time.Millisecond)
			db.stuck[slow] = func() { sleep(3 * time.Second) }
			attempt := func(ctx context.Context, sets []Set) *failure {
				if db.attempt(ctx, sets); sets[0].Slot == slow {
					return end
				}
				return nil
			}
			cfg := CommitterConfig{Workers: 1, BatchLimit: 4, RequestTimeout: 8 * time.Second}
			inBubble(t, cfg, &scripted{attempt: attempt}, func(t *testing.T, c *committer) {
				known(t, c)
				var all, others sync.WaitGroup
				all.Go(func() { _ = ask(t, c, slow, "slow") }) // what becomes of it is not the matter
				sleep(4 * time.Second)
				require.Zero(t, burst(t, &others, c, 1, 20, "other"))
				others.Wait()
				all.Wait()
			})
		})
	}
}

// What waits for a slot that is settled aside is not before the others, and fills no
// more than the slot's next transaction, until it is settled.
func TestAStuckSlotRefusesItsOwn(t *testing.T) {
	t.Parallel()
	const stuck = 7
	db := taking(150 * time.Millisecond)
	var release chan struct{} // of the bubble
	tries := 0
	attempt := func(ctx context.Context, sets []Set) *failure {
		if sets[0].Slot != stuck {
			return db.attempt(ctx, sets)
		}
		if tries++; tries == 1 {
			return &failure{class: outage, err: errors.New("the lock was not to be had")}
		}
		<-release
		return nil
	}
	cfg := CommitterConfig{Workers: 1, BatchLimit: 4, RequestTimeout: forever}
	inBubble(t, cfg, &scripted{attempt: attempt}, func(t *testing.T, c *committer) {
		release = make(chan struct{})
		known(t, c)
		var all, others sync.WaitGroup
		require.Zero(t, burst(t, &all, c, stuck, 1, "first"))
		sleep(time.Second) // it is tried again, aside
		require.Equal(t, 6, burst(t, &all, c, stuck, 10, "stuck"))
		for i := range 10 {
			require.Zero(t, burst(t, &others, c, 1, 1, fmt.Sprintf("alone-%d", i)))
			require.Zero(t, burst(t, &others, c, 2, 4, fmt.Sprintf("next-%d", i)), "it is the next, whoever else waits")
			others.Wait()
		}
		close(release)
		all.Wait()
		db.take(5 * time.Millisecond)
		known(t, c)
		require.Zero(t, burst(t, &all, c, stuck, 10, "free"), "it is as the others are")
		all.Wait()
	})
}

// Transactions that are much later than usual may take for ever. When there are so many
// that the worker cannot go on beside them, only the next one gathers.
func TestStalledTransactionsAreNotQueuedFor(t *testing.T) {
	t.Parallel()
	const first, last = 7, 7 + retriesPerWorker + 1 // with the place beside
	db := taking(5 * time.Millisecond)
	for slot := Slot(first); slot <= last; slot++ {
		db.stuck[slot] = func() { sleep(10 * time.Second) }
	}
	cfg := CommitterConfig{Workers: 1, BatchLimit: 4, RequestTimeout: forever}
	inBubble(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
		known(t, c)
		var all sync.WaitGroup
		for slot := Slot(first); slot < last; slot++ {
			require.Zero(t, burst(t, &all, c, slot, 1, fmt.Sprint("late-", slot)))
			require.NoError(t, ask(t, c, 1, fmt.Sprint("beside-", slot)))
		}
		require.Zero(t, burst(t, &all, c, last, 1, "late"))
		sleep(slowAfter)
		require.Zero(t, burst(t, &all, c, 1, 2, "soon"), "it may end at any moment")
		sleep(time.Second)
		require.Equal(t, 8, burst(t, &all, c, 2, 10, "behind"))
		all.Wait()
		known(t, c)
		require.Zero(t, burst(t, &all, c, 2, 10, "again"))
		all.Wait()
	})
}

// Where a transaction holds one slot, and takes as long as between continents, a
// request waits for its slot's turn.
func TestSlotsTakeTurnsAndRefuseNobody(t *testing.T) {
	t.Parallel()
	const slots, limit = 8, 16
	db := taking(200 * time.Millisecond)
	cfg := CommitterConfig{Workers: 1, BatchLimit: limit, RequestTimeout: forever}
	inBubbleBySlots(t, cfg, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
		known(t, c)
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "first"))
		for slot := range Slot(slots) {
			require.Zero(t, burst(t, &all, c, slot, limit, fmt.Sprint(slot)))
		}
		require.Equal(t, 5, burst(t, &all, c, 1, 5, "more"))
		var overloaded *OverloadedError
		require.ErrorAs(t, within(t, c, slots, time.Second), &overloaded, "its turn comes too late")
		require.GreaterOrEqual(t, overloaded.RetryAfter, slots*200*time.Millisecond)
		all.Wait()
	})
	require.Len(t, db.sizes, 5+1+slots)
	for _, n := range db.sizes[6:] {
		require.Equal(t, limit, n)
	}
}

// One slot that takes long is left to itself, and does not hold up the others for as
// long as that.
func TestWhatIsLeftToItselfKeepsNobodyOut(t *testing.T) {
	t.Parallel()
	const slow = 7
	db := taking(100 * time.Millisecond)
	db.stuck[slow] = func() { sleep(2 * time.Second) }
	inBubbleBySlots(t, CommitterConfig{Workers: 1}, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
		for i := range 5 {
			require.NoError(t, ask(t, c, slow, fmt.Sprint(i)))
		}
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "first"))
		require.NoError(t, within(t, c, 2, 3*slowAfter))
		all.Wait()
	})
}

// Who has not the time for the transaction in flight and for its own is refused at
// once, whether it fits the next or not.
func TestWhoComesTooLateIsRefusedAtOnce(t *testing.T) {
	t.Parallel()
	db := taking(200 * time.Millisecond)
	inBubble(t, CommitterConfig{Workers: 1}, &scripted{attempt: db.attempt}, func(t *testing.T, c *committer) {
		known(t, c)
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "first"))
		sleep(50 * time.Millisecond)
		began := time.Now()
		var overloaded *OverloadedError
		require.ErrorAs(t, within(t, c, 2, 340*time.Millisecond), &overloaded)
		require.Zero(t, time.Since(began))
		require.NoError(t, within(t, c, 2, 360*time.Millisecond))
		all.Wait()
	})
}

func TestTempoIsWhatMostTake(t *testing.T) {
	t.Parallel()
	var latency median
	var got []time.Duration
	for _, took := range []time.Duration{9, 9, 9, 9, 9, 5000, 9, 9, 9, 9, 70, 70, 70, 1, 1, 1} {
		latency.add(took)
		got = append(got, latency.get())
	}
	require.Equal(t, []time.Duration{0, 0, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 70, 70, 70, 1}, got)
}
