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

// awaitRegionColumn repeats a write until the write's SQL filters by the given region column. The store adds that
// filter once it has loaded the placement (the region of each slot's rows).
func (e *emulated) awaitRegionColumn(t *testing.T, s *sqlstore.Store, column string) {
	t.Helper()
	wait.Until(t, "writes filter by "+column, func() bool {
		before := len(e.Sent())
		storagetest.Write(t, s, "cat", "ann", storage.Like)
		return strings.Contains(e.sentSince(before, lockHead)[0], column+" = ")
	})
}

// Writes succeed while the store cannot read the placement (the region of each slot's rows). Their SQL then lacks the
// filter by region, which is only an optimization.
func TestCockroachWritesSucceedWithoutPlacement(t *testing.T) { // R42, R43
	t.Parallel()
	for name, inject := range map[string]func(*testing.T, *emulated) (heal func()){
		"unreadable placement": func(_ *testing.T, e *emulated) func() {
			return e.Inject(fakecockroach.Rule{On: "FROM likewise.placements", Do: fakecockroach.Fail("XXUUU"), Times: fakecockroach.Always}).Heal
		},
		"incomplete placement": func(t *testing.T, e *emulated) func() {
			t.Helper()
			conn := storagetest.Conn(t, e.direct)
			storagetest.Exec(t, conn, "DELETE FROM placements WHERE slot = 7")
			return func() {
				storagetest.Exec(t, conn, "INSERT INTO placements (placement, slot, region) VALUES (1, 7, 'eu')")
			}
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
		readTopology(t, s)
		require.Contains(t, strings.Join(e.Sent()[before:], "\n"), "FROM likewise.placements")
	}
}

func TestCockroachWritesNameTheRegionOfTheirSlot(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	before := len(e.Sent())
	likeConcurrently(t, s, "cat", "ann")
	require.NotContains(t, strings.Join(e.sentSince(before, ""), "\n"), "home_region", "the store has not loaded the placement yet")

	readTopology(t, s)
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

// Moving rows between regions replaces the column home_region by home_region_2. A node that still uses the old column
// must retry its writes without that column, and must later start to use the new column.
func TestCockroachWriteRetriesAfterRegionColumnIsDropped(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	readTopology(t, s)
	likeConcurrently(t, s, "cat", "ann")

	conn := storagetest.Conn(t, e.direct)
	tables := []string{"slots", "reactions", "counter_shards", "changes", "idempotency"}
	for _, table := range tables {
		storagetest.Exec(t, conn, "ALTER TABLE "+table+" RENAME COLUMN home_region TO home_region_2")
	}
	before := len(e.Sent())
	likeConcurrently(t, s, "cat", "bob", "cid", "dan")
	require.NotEmpty(t, e.sentSince(before, lockHead))
	state := setState(t, s, "dog", storage.VideoDisabled)
	require.True(t, state.Changed)

	storagetest.Exec(t, conn, "INSERT INTO placements (placement, slot, region) SELECT 2, slot, region FROM placements WHERE placement = 1")
	e.awaitRegionColumn(t, s, "home_region_2")
	storagetest.Audit(t, e.direct)
}

// The store expects each slot's rows in the wrong region. So the query that locks the slot's head row by region and
// slot finds nothing. The write must retry without the region filter.
func TestCockroachWriteRetriesWithoutRegionWhenHeadIsNotFound(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	conn := storagetest.Conn(t, e.direct)
	storagetest.Exec(t, conn, "UPDATE placements SET region = CASE region WHEN 'eu' THEN 'us' WHEN 'us' THEN 'ap' ELSE 'eu' END")
	s := e.open(t)
	readTopology(t, s)
	before := len(e.Sent())
	likeConcurrently(t, s, "cat", "ann")
	heads := e.sentSince(before, lockHead)
	require.Len(t, heads, 2)
	require.Contains(t, heads[0], "home_region")
	require.NotContains(t, heads[1], "home_region")
	storagetest.Audit(t, e.direct)

	// If the slot's row is missing altogether, the retry without a region filter fails too, and Set returns
	// ErrStaleMap.
	storagetest.Exec(t, conn, "DELETE FROM slots WHERE slot = $1", int64(slotOf("cat", "bob")))
	_, err := s.Set(t.Context(), set("cat", "bob", storage.Like))
	require.ErrorIs(t, err, storage.ErrStaleMap)
}

// The store does not know whether a COMMIT succeeded, and runs a query to find out. The store must get the answer even
// if the region column in that query has meanwhile disappeared.
func TestCockroachOutcomeLookupSurvivesPlacementChange(t *testing.T) { // R21
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	readTopology(t, s)
	lost := e.Inject(fakecockroach.Rule{On: "^COMMIT$", Do: fakecockroach.Stall(), Applied: true})
	reply := setAsync(t.Context(), s, set("cat", "ann", storage.Like))
	<-lost.Triggered()
	storagetest.Exec(t, storagetest.Conn(t, e.direct), "ALTER TABLE slots RENAME COLUMN home_region TO home_region_2")
	before := len(e.Sent())
	e.ResetAll()
	got := <-reply
	require.NoError(t, got.Err, "the write was applied, so Set must succeed")
	require.True(t, got.Result.Changed)
	require.Len(t, e.sentSince(before, touchHead), 1, "only the lookup without a region updates the head")
	storagetest.Audit(t, e.direct)
}

// A video with few writes (a cold video) has one counter row in each region. A write must update the counter row in the
// region that stores the reaction's row, even if a node of another region handles the write.
func TestCockroachColdVideoIsCountedInRegionOfRow(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	elsewhere := func(c *sqlstore.Config) {
		// Ask for counter shard 255 for every write, although most reactions are stored in another region than that
		// shard.
		c.Committer.ColdSlot = func(storage.Slot) storage.Slot { return 255 }
	}
	s := e.open(t, elsewhere)
	sqlstore.KeepCold(s)
	likeConcurrently(t, s, "cat", usersOf("cat", 3, 1)...)
	require.EqualValues(t, 255, count(t, e.direct, "SELECT counter_slot FROM reactions"), "the store has not loaded the placement yet")
	readTopology(t, s)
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
