package sqldb

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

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
