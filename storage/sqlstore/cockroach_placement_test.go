//go:build environments

package sqlstore_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// awaitRegionColumn waits until the store has loaded a placement, so that its writes filter by the column.
func (e *emulated) awaitRegionColumn(t *testing.T, s *sqlstore.Store, column string) {
	t.Helper()
	wait.Until(t, "writes filter by "+column, func() bool {
		before := len(e.Sent())
		requireSetAll(t, s, set("cat", "ann", storage.Like))
		return strings.Contains(e.sentSince(before, lockHead)[0], column+" = ")
	})
}

// An unreadable placement only makes query plans more expensive: writes name no region until
// the store has loaded the placement.
func TestCockroachWritesSucceedWithoutPlacement(t *testing.T) { // R42, R43
	t.Parallel()
	for name, inject := range map[string]func(*testing.T, *emulated) (heal func()){
		"unreadable placement": func(_ *testing.T, e *emulated) func() {
			return e.Inject(fakecockroach.Rule{On: "FROM public.placements", Do: fakecockroach.Fail("XXUUU"), Times: fakecockroach.Always}).Heal
		},
		"incomplete placement": func(t *testing.T, e *emulated) func() {
			t.Helper()
			conn := storagetest.Conn(t, e.direct)
			change := func(sql string) {
				_, err := conn.Exec(t.Context(), sql)
				require.NoError(t, err)
			}
			change("DELETE FROM placements WHERE slot = 7")
			return func() { change("INSERT INTO placements (placement, slot, region) VALUES (1, 7, 'eu')") }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := onCockroach(t)
			heal := inject(t, e)
			s := open(t, e.url, oneWorker)
			likeConcurrently(t, s, "cat", "ann")
			require.NotContains(t, strings.Join(e.sentSince(0, lockHead), "\n"), "home_region")
			heal()
			e.awaitRegionColumn(t, s, "home_region")
			storagetest.Audit(t, e.direct)
		})
	}
}

// R42, R45: each read of the topology also reloads the placement of rows.
func TestCockroachTopologyReloadsPlacement(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	requireKnown(t, s, "ap", "eu", "us")
	for range 2 {
		before := len(e.Sent())
		_, err := s.Schema.Topology(t.Context())
		require.NoError(t, err)
		require.Contains(t, strings.Join(e.Sent()[before:], "\n"), "FROM public.placements")
	}
}

func TestCockroachWritesNameTheRegionOfTheirSlot(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	before := len(e.Sent())
	likeConcurrently(t, s, "cat", "ann")
	require.NotContains(t, strings.Join(e.sentSince(before, ""), "\n"), "home_region", "the store has not loaded the placement yet")

	_, err := s.Schema.Topology(t.Context())
	require.NoError(t, err)
	regions := storagetest.Regions()
	for slot := storage.Slot(5); slot < storage.Slots; slot += 50 {
		before := len(e.Sent())
		likeConcurrently(t, s, "dog", usersOf("dog", slot, 1)...)
		named := "home_region = '" + regions[slot] + "'"
		for _, prefix := range []string{lockHead, advanceHead} {
			found := e.sentSince(before, prefix)
			require.NotEmpty(t, found)
			for _, statement := range found {
				require.Contains(t, statement, named)
			}
		}
	}
	storagetest.Audit(t, e.direct)
}

// The placement changes without the node's knowledge. First the region column in the node's
// statements disappears. Later a new placement becomes current.
func TestCockroachWriteRetriesAfterRegionColumnIsDropped(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	_, err := s.Schema.Topology(t.Context())
	require.NoError(t, err)
	likeConcurrently(t, s, "cat", "ann")

	conn := storagetest.Conn(t, e.direct)
	tables := []string{"slots", "reactions", "counter_shards", "changes", "idempotency"}
	for _, table := range tables {
		_, err := conn.Exec(t.Context(), "ALTER TABLE "+table+" RENAME COLUMN home_region TO home_region_2")
		require.NoError(t, err)
	}
	before := len(e.Sent())
	likeConcurrently(t, s, "cat", "bob", "cid", "dan")
	require.NotEmpty(t, e.sentSince(before, lockHead))
	state, err := s.SetVideoState(t.Context(), "dog", storage.VideoDisabled)
	require.NoError(t, err)
	require.True(t, state.Changed)

	_, err = conn.Exec(t.Context(), "INSERT INTO placements (placement, slot, region) SELECT 2, slot, region FROM placements WHERE placement = 1")
	require.NoError(t, err)
	e.awaitRegionColumn(t, s, "home_region_2")
	storagetest.Audit(t, e.direct)
}

// The region column disagrees with the placement. A query by region and slot misses the
// head, and the retry by slot alone finds it.
func TestCockroachWriteRetriesWithoutRegionWhenHeadIsNotFound(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	conn := storagetest.Conn(t, e.direct)
	_, err := conn.Exec(t.Context(), "UPDATE placements SET region = CASE region WHEN 'eu' THEN 'us' WHEN 'us' THEN 'ap' ELSE 'eu' END")
	require.NoError(t, err)
	s := e.open(t)
	_, err = s.Schema.Topology(t.Context())
	require.NoError(t, err)
	before := len(e.Sent())
	likeConcurrently(t, s, "cat", "ann")
	heads := e.sentSince(before, lockHead)
	require.Len(t, heads, 2)
	require.Contains(t, heads[0], "home_region")
	require.NotContains(t, heads[1], "home_region")
	storagetest.Audit(t, e.direct)

	// A head that exists in no region still causes ErrStaleMap.
	_, err = conn.Exec(t.Context(), "DELETE FROM slots WHERE slot = $1", int64(slotOf("cat", "bob")))
	require.NoError(t, err)
	_, err = s.Set(t.Context(), set("cat", "bob", storage.Like))
	require.ErrorIs(t, err, storage.ErrStaleMap)
}

// The region column disappears between a COMMIT with an unknown outcome and the lookup of
// that outcome.
func TestCockroachOutcomeLookupSurvivesPlacementChange(t *testing.T) { // R21
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	_, err := s.Schema.Topology(t.Context())
	require.NoError(t, err)
	lost := e.Inject(fakecockroach.Rule{On: "^COMMIT$", Do: fakecockroach.Stall(), Applied: true})
	reply := setAsync(t.Context(), s, set("cat", "ann", storage.Like))
	<-lost.Triggered()
	_, err = storagetest.Conn(t, e.direct).Exec(t.Context(), "ALTER TABLE slots RENAME COLUMN home_region TO home_region_2")
	require.NoError(t, err)
	before := len(e.Sent())
	e.ResetAll()
	got := <-reply
	require.NoError(t, got.Err, "the write was applied, so Set must succeed")
	require.True(t, got.Result.Changed)
	require.Len(t, e.sentSince(before, touchHead), 1, "only the lookup without a region updates the head")
	storagetest.Audit(t, e.direct)
}

// A reaction to a cold video is counted in the region that stores its row, regardless of
// which region serves the slot.
func TestCockroachColdVideoIsCountedInRegionOfRow(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	elsewhere := func(c *sqlstore.Config) {
		c.Committer.ColdSlot = func(storage.Slot) storage.Slot { return 255 } // a slot of the serving region, as a topology may choose
	}
	s := e.open(t, elsewhere)
	sqlstore.KeepCold(s)
	likeConcurrently(t, s, "cat", usersOf("cat", 3, 1)...)
	require.EqualValues(t, 255, count(t, e.direct, "SELECT counter_slot FROM reactions"), "the store has not loaded the placement yet")
	_, err := s.Schema.Topology(t.Context())
	require.NoError(t, err)
	for slot := storage.Slot(0); slot < storage.Slots; slot += 51 {
		likeConcurrently(t, s, "dog", usersOf("dog", slot, 1)...)
	}
	const (
		crossRegion = "SELECT count(*) FROM reactions r JOIN counter_shards c USING (video_id, counter_slot) WHERE video_id = 'dog' AND r.home_region <> c.home_region"
		shards      = "SELECT count(*) FROM counter_shards WHERE video_id = 'dog'"
	)
	require.Zero(t, count(t, e.direct, crossRegion))
	require.EqualValues(t, 3, count(t, e.direct, shards), "one for each region")
	storagetest.Audit(t, e.direct)
}
