package groupcommit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

func TestLingerJoinsWritesButDelaysNoSingleClient(t *testing.T) {
	t.Parallel()
	var transactions atomic.Int64
	db := &scripted{attempt: func(context.Context, []storage.Set) *txn.Error {
		transactions.Add(1)
		sleep(time.Millisecond)
		return nil
	}}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		var writes sync.WaitGroup
		for i := range storage.Slot(1000) {
			writes.Go(func() { assert.NoError(t, within(t, c, i%storage.Slots, maxLinger+3*time.Millisecond)) })
			sleep(time.Millisecond / 2)
		}
		writes.Wait()
		require.Less(t, transactions.Load(), int64(125), "without lingering, there are 500")

		for clients, most := range map[storage.Slot]time.Duration{1: 100 * time.Millisecond, 8: 105*time.Millisecond + maxLinger} {
			sleep(maxLinger)
			began := time.Now()
			for client := range clients {
				writes.Go(func() {
					for range 100 {
						assert.NoError(t, within(t, c, client, time.Second))
					}
				})
			}
			writes.Wait()
			require.LessOrEqual(t, time.Since(began), most, "%d clients", clients)
		}
	})
}

func TestWritesThatOverlapOneByOneDoNotLinger(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(context.Context, []storage.Set) *txn.Error { sleep(time.Millisecond); return nil }}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		var writes sync.WaitGroup
		for slot := range storage.Slot(5) {
			writes.Go(func() { assert.NoError(t, within(t, c, slot, 2*time.Millisecond)) })
			sleep(900 * time.Microsecond)
		}
		writes.Wait()
	})
}

// faultyDatabase fails transactions at random, and always fails a write of the video "poison".
type faultyDatabase struct {
	scripted
	mu                sync.Mutex
	rng               *rand.Rand
	order             map[storage.Slot][]storage.UserID // the users of each slot's committed writes, in commit order
	outcomes          map[*txn.Attempt]bool
	active, maxActive int
}

func (d *faultyDatabase) Run(_ context.Context, sets []storage.Set, include func(int) bool) (*txn.Attempt, *txn.Error) {
	d.mu.Lock()
	d.active++
	d.maxActive = max(d.maxActive, d.active)
	latency := time.Duration(d.rng.Int64N(int64(100 * time.Millisecond)))
	d.mu.Unlock()
	sleep(latency)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.active--
	att := &txn.Attempt{Plan: &txn.Plan{Replies: make([]txn.Reply, len(sets)), Changes: make([]txn.Change, 1)}}
	for i, set := range sets {
		if set.Video == "poison" || !include(i) {
			return nil, &txn.Error{Class: sqldb.Broken, Err: errors.New("poison")}
		}
	}
	dice := d.rng.IntN(16)
	if dice < 3 {
		return nil, &txn.Error{Class: []sqldb.Class{sqldb.Restart, sqldb.Outage, sqldb.Unknown}[dice], Err: &pgconn.PgError{Code: "55P03"}, Attempt: att}
	}
	for _, set := range sets {
		d.order[set.Slot] = append(d.order[set.Slot], set.User)
	}
	if d.outcomes[att] = true; dice == 3 {
		return nil, &txn.Error{Class: sqldb.Unknown, Err: io.EOF, Attempt: att}
	}
	return att, nil
}

func (d *faultyDatabase) LookUp(_ context.Context, att *txn.Attempt) (bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.outcomes[att], nil
}

// R9, R43: the test runs with the defaults for PostgreSQL (one worker, many slots in a transaction) and for
// CockroachDB (32 workers, one slot in a transaction).
func TestRandomFailuresApplyEachWriteOnceAndInOrder(t *testing.T) {
	t.Parallel()
	for workers, oneSlot := range map[int]bool{1: false, 32: true} {
		synctest.Test(t, func(t *testing.T) {
			db := &faultyDatabase{rng: rand.New(rand.NewPCG(1, 1)), order: map[storage.Slot][]storage.UserID{}, outcomes: map[*txn.Attempt]bool{}}
			slots, want := rand.New(rand.NewPCG(1, 2)), map[storage.Slot][]storage.UserID{}
			cfg := Config{Workers: workers, QueueTime: time.Hour, RequestTimeout: time.Hour}
			withCommitter(t, cfg, oneSlot, db, func(t *testing.T, c *Committer) {
				var writes sync.WaitGroup
				for i := range 3000 {
					set := storage.Set{Slot: storage.Slot(slots.IntN(64)), User: storage.UserID(fmt.Sprint(i)), Video: "poison"}
					if i%200 != 0 {
						set.Video, want[set.Slot] = "cat", append(want[set.Slot], set.User)
					}
					writes.Go(func() {
						_, err := c.Set(t.Context(), set)
						assert.Equal(t, set.Video == "poison", err != nil, "%v", err)
					})
					sleep(time.Millisecond / 2)
				}
				writes.Wait()
			})
			require.Equal(t, want, db.order)
			require.GreaterOrEqual(t, db.maxActive, workers)
			require.LessOrEqual(t, db.maxActive, cfg.Connections(oneSlot))
		})
	}
}

// R43: a write that the database always rejects makes only one batch with other slots' writes fail. Its slot is then
// retried separately, and all other writes succeed.
func TestBadWriteFailsOnlyOneSharedBatch(t *testing.T) {
	t.Parallel()
	var sharedFailures atomic.Int64
	db := &scripted{attempt: func(_ context.Context, sets []storage.Set) *txn.Error {
		sleep(time.Millisecond)
		if !slices.ContainsFunc(sets, func(s storage.Set) bool { return s.User == "63" }) {
			return nil
		}
		if slices.ContainsFunc(sets, func(s storage.Set) bool { return s.Slot != 1 }) {
			sharedFailures.Add(1)
		}
		return &txn.Error{Class: sqldb.Broken, Err: errors.New("poison")}
	}}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		var writes sync.WaitGroup
		for i := range 64 {
			writes.Go(func() {
				_, err := c.Set(t.Context(), storage.Set{Slot: 1, User: storage.UserID(fmt.Sprint(i))})
				assert.Equal(t, i == 63, err != nil)
			})
			synctest.Wait()
		}
		for range 500 {
			writes.Go(func() { assert.NoError(t, within(t, c, 2, time.Second)) })
			sleep(time.Millisecond / 4)
		}
		writes.Wait()
		require.Positive(t, testutil.ToFloat64(c.metrics.retried)) // R52
	})
	require.Equal(t, int64(1), sharedFailures.Load())
}
