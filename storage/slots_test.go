package storage

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// slotCollector returns an error for invalid or incomplete rows from the database.
func TestSlotRegionsRejectsInvalidRows(t *testing.T) {
	t.Parallel()
	var r slotCollector
	for slot := range int64(Slots) {
		require.EqualError(t, r.complete(), (&slotCollector{seen: int(slot)}).complete().Error())
		require.NoError(t, r.put(slot, "eu"))
	}
	require.NoError(t, r.complete())
	require.EqualError(t, (&slotCollector{seen: 255}).complete(), "255 of 256 slots have a region")

	for _, c := range []struct {
		slot   int64
		region string
		want   string
	}{
		{slot: -1, region: "eu", want: "slot -1: want 0 to 255"},
		{slot: Slots, region: "eu", want: "slot 256: want 0 to 255"},
		{slot: 1 << 40, region: "eu", want: "slot 1099511627776: want 0 to 255"},
		{slot: 7, region: "", want: "slot 7 has no region"},
		{slot: 7, region: "us", want: `slot 7 has two regions, "eu" and "us"`},
	} {
		require.EqualError(t, r.put(c.slot, c.region), c.want)
	}
}
