package sqldb

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
)

// scriptedPlacement is a fake database that returns the placement number or error set by the test.
type scriptedPlacement struct {
	mu     sync.Mutex
	number int64 // guarded by mu
	err    error // guarded by mu
	reads  int   // guarded by mu
}

func (s *scriptedPlacement) setResult(number int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.number, s.err = number, err
}

func (s *scriptedPlacement) readCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reads
}

func (s *scriptedPlacement) read(context.Context) (int64, storage.SlotRegions, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	return s.number, homesOf("eu", "us", "ap"), s.err
}

// withPlacementLoader runs test in a synctest bubble, with a placementLoader that reads from db.
func withPlacementLoader(t *testing.T, db *scriptedPlacement, test func(t *testing.T, p *placementLoader)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &placementLoader{sql: newTestCatalog(t, cockroachDB()), read: db.read, timeout: time.Second, log: zap.NewNop()}
		p.failures = failurelog.New(p.log, "", "")
		go p.run(t.Context())

		test(t, p)
	})
}

func (p *placementLoader) inUse() int64 {
	if _, by := p.sql.ForSlots(0); by != nil {
		return by.number
	}
	return 0
}

func TestStalePlacementIsReloaded(t *testing.T) { // R42
	t.Parallel()
	db := &scriptedPlacement{number: 1}
	withPlacementLoader(t, db, func(t *testing.T, p *placementLoader) {
		placed, err := p.load(t.Context())
		require.NoError(t, err)
		require.True(t, placed)
		require.EqualValues(t, 1, p.inUse())

		// The region column is dropped before the node has loaded the next placement.
		_, by := p.sql.ForSlots(0)
		require.True(t, p.sql.Invalidate(by))
		elapse(time.Minute)
		require.Zero(t, p.inUse(), "the stale placement must not be used")
		require.Less(t, db.readCount(), 20, "reloads back off")

		db.setResult(1, errors.New("the database is down"))
		elapse(time.Minute)
		db.setResult(2, nil)
		elapse(placementWaitMax)
		require.EqualValues(t, 2, p.inUse())
		before := db.readCount()
		elapse(time.Hour)
		require.Equal(t, before, db.readCount(), "a current placement is not reloaded")
	})
}

func TestPlacementReloadStopsWithoutTable(t *testing.T) {
	t.Parallel()
	db := &scriptedPlacement{err: fmt.Errorf("read: %w", &pgconn.PgError{Code: "42P01"})}
	withPlacementLoader(t, db, func(t *testing.T, p *placementLoader) {
		p.sql.signalStale()
		p.sql.signalStale()
		elapse(time.Hour)
		require.LessOrEqual(t, db.readCount(), 2)
	})
}

// homesOf divides the slots into equal consecutive ranges, one per given region.
func homesOf(names ...string) (homes storage.SlotRegions) {
	for slot := range homes {
		homes[slot] = names[slot*len(names)/storage.Slots]
	}
	return homes
}

func newTestCatalog(t *testing.T, d *Traits) *Catalog {
	t.Helper()
	c, err := NewCatalog(d)
	require.NoError(t, err)
	return c
}

func TestStatementsNameTheRegionOfTheirSlot(t *testing.T) { // R42
	t.Parallel()
	c := newTestCatalog(t, cockroachDB())
	texts, by := c.ForSlots(0)
	require.Nil(t, by, "no placement is known yet")
	require.NotContains(t, texts[LockHeads], "home_region")

	updated, err := c.setPlacement(1, homesOf("eu", "us", "ap"))
	require.NoError(t, err)
	require.True(t, updated)
	for slot, region := range map[int64]string{0: "eu", 85: "eu", 86: "us", 170: "us", 171: "ap", 255: "ap"} {
		texts, by := c.ForSlots(slot)
		require.NotNil(t, by)
		for _, name := range []Statement{LockHeads, TouchHeads, "advance_heads", "read_reactions", "read_idempotency", "update_reactions"} {
			require.Contains(t, texts[name], "home_region = '"+region+"' AND ", "%s in slot %d", name, slot)
		}
		for _, name := range []Statement{"lock_counter_shards", "subtract_counter_shards", "add_counter_shards", "read_attempts"} {
			require.NotContains(t, texts[name], "home_region", "%s touches rows of other slots, or of an older placement", name)
		}
	}
	_, by = c.ForSlots(0, 1)
	require.Nil(t, by, "two slots may be in different regions")

	updated, err = c.setPlacement(3, homesOf("o'hare"))
	require.NoError(t, err)
	require.True(t, updated)
	texts, _ = c.ForSlots(200)
	require.Contains(t, texts[LockHeads], "home_region_3 = 'o''hare' AND ", "each placement has its own column, and quotes are escaped")
}

func TestInvalidatedPlacementIsNotReused(t *testing.T) {
	t.Parallel()
	c := newTestCatalog(t, cockroachDB())
	place := func(number int64) bool {
		updated, err := c.setPlacement(number, homesOf("eu", "us", "ap"))
		require.NoError(t, err)
		return updated
	}
	require.True(t, place(1))
	require.False(t, place(1), "the placement is already current")
	_, first := c.ForSlots(0)
	require.True(t, place(2))
	require.False(t, place(1), "an older placement is ignored")
	_, second := c.ForSlots(0)

	require.True(t, c.Invalidate(first), "a transaction that used an older placement is retried")
	_, by := c.ForSlots(0)
	require.Same(t, second, by, "the retry uses the newer placement")
	require.Empty(t, c.stale)

	require.True(t, c.Invalidate(second))
	require.True(t, c.Invalidate(second), "every transaction that used the invalidated placement is retried")
	require.False(t, c.Invalidate(nil), "a retry cannot help a transaction that named no region")
	_, by = c.ForSlots(0)
	require.Nil(t, by)
	require.Len(t, c.stale, 1, "invalidation triggers a search for a newer placement")
	require.False(t, place(2))
	require.True(t, place(3))
}

// SlotCollector returns an error for invalid or incomplete rows from the database.
func TestSlotCollectorRejectsInvalidRows(t *testing.T) {
	t.Parallel()
	var r SlotCollector
	for slot := range int64(storage.Slots) {
		require.EqualError(t, r.Complete(), (&SlotCollector{seen: int(slot)}).Complete().Error())
		require.NoError(t, r.Put(slot, "eu"))
	}
	require.NoError(t, r.Complete())
	require.EqualError(t, (&SlotCollector{seen: 255}).Complete(), "255 of 256 slots have a region")

	for _, c := range []struct {
		slot   int64
		region string
		want   string
	}{
		{slot: -1, region: "eu", want: "slot -1: want 0 to 255"},
		{slot: storage.Slots, region: "eu", want: "slot 256: want 0 to 255"},
		{slot: 1 << 40, region: "eu", want: "slot 1099511627776: want 0 to 255"},
		{slot: 7, region: "", want: "slot 7 has no region"},
		{slot: 7, region: "us", want: `slot 7 has two regions, "eu" and "us"`},
	} {
		require.EqualError(t, r.Put(c.slot, c.region), c.want)
	}
}
