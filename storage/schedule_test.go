package storage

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
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLingerJoinsWritesButDelaysNoSingleClient(t *testing.T) {
	t.Parallel()
	var transactions atomic.Int64
	db := &scripted{attempt: func(context.Context, []Set) *failure { transactions.Add(1); sleep(time.Millisecond); return nil }}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		var writes sync.WaitGroup
		for i := range Slot(1000) {
			writes.Go(func() { assert.NoError(t, within(t, c, i%Slots, maxLinger+3*time.Millisecond)) })
			sleep(time.Millisecond / 2)
		}
		writes.Wait()
		require.Less(t, transactions.Load(), int64(125), "without lingering, there are 500")

		for clients, most := range map[Slot]time.Duration{1: 100 * time.Millisecond, 8: 105*time.Millisecond + maxLinger} {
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

// faultyDatabase fails transactions at random, and always fails a write of the video "poison".
type faultyDatabase struct {
	scripted
	mu                sync.Mutex
	order             map[Slot][]UserID // of the applied writes
	outcomes          map[*attempt]bool
	active, maxActive int
}

func (d *faultyDatabase) run(_ context.Context, sets []Set, include func(int) bool) (*attempt, *failure) {
	d.mu.Lock()
	d.active++
	d.maxActive = max(d.maxActive, d.active)
	d.mu.Unlock()
	sleep(rand.N(100 * time.Millisecond))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.active--
	att := &attempt{plan: &plan{replies: make([]reply, len(sets)), changes: make([]change, 1)}}
	for i, set := range sets {
		if set.Video == "poison" || !include(i) {
			return nil, &failure{class: broken, err: errors.New("poison")}
		}
	}
	dice := rand.N(16)
	if dice < 3 {
		return nil, &failure{class: []class{restart, outage, unknown}[dice], err: &pgconn.PgError{Code: "55P03"}, attempt: att}
	}
	for _, set := range sets {
		d.order[set.Slot] = append(d.order[set.Slot], set.User)
	}
	if d.outcomes[att] = true; dice == 3 {
		return nil, &failure{class: unknown, err: io.EOF, attempt: att}
	}
	return att, nil
}

func (d *faultyDatabase) lookUp(_ context.Context, att *attempt) (bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.outcomes[att], nil
}

// R9, R43: one worker is the shape of PostgreSQL, and 32 workers are the shape of CockroachDB.
func TestRandomFailuresApplyEachWriteOnceAndInOrder(t *testing.T) {
	t.Parallel()
	for workers, oneSlot := range map[int]bool{1: false, 32: true} {
		synctest.Test(t, func(t *testing.T) {
			db, want := &faultyDatabase{order: map[Slot][]UserID{}, outcomes: map[*attempt]bool{}}, map[Slot][]UserID{}
			cfg := CommitterConfig{Workers: workers, QueueTime: time.Hour, RequestTimeout: time.Hour}
			withCommitter(t, cfg, oneSlot, db, func(t *testing.T, c *committer) {
				var writes sync.WaitGroup
				for i := range 3000 {
					set := Set{Slot: rand.N[Slot](64), User: UserID(fmt.Sprint(i)), Video: "poison"}
					if i%200 != 0 {
						set.Video, want[set.Slot] = "cat", append(want[set.Slot], set.User)
					}
					writes.Go(func() {
						_, err := c.set(t.Context(), set)
						assert.Equal(t, set.Video == "poison", err != nil, "%v", err)
					})
					sleep(time.Millisecond / 2)
				}
				writes.Wait()
			})
			require.Equal(t, want, db.order)
			require.GreaterOrEqual(t, db.maxActive, workers)
			require.LessOrEqual(t, db.maxActive, cfg.connections(oneSlot))
		})
	}
}

// R43
func TestBadWriteFailsOnlyOneSharedBatch(t *testing.T) {
	t.Parallel()
	var sharedFailures atomic.Int64
	db := &scripted{attempt: func(_ context.Context, sets []Set) *failure {
		sleep(time.Millisecond)
		if !slices.ContainsFunc(sets, func(s Set) bool { return s.User == "63" }) {
			return nil
		}
		if slices.ContainsFunc(sets, func(s Set) bool { return s.Slot != 1 }) {
			sharedFailures.Add(1)
		}
		return &failure{class: broken, err: errors.New("poison")}
	}}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		var writes sync.WaitGroup
		for i := range 64 {
			writes.Go(func() {
				_, err := c.set(t.Context(), Set{Slot: 1, User: UserID(fmt.Sprint(i))})
				assert.Equal(t, i == 63, err != nil)
			})
			synctest.Wait()
		}
		for range 500 {
			writes.Go(func() { assert.NoError(t, within(t, c, 2, time.Second)) })
			sleep(time.Millisecond / 4)
		}
		writes.Wait()
	})
	require.Equal(t, int64(1), sharedFailures.Load())
}
