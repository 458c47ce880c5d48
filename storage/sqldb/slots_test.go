package sqldb

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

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
