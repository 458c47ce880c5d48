//go:build environments

package sqlstore_test

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/wan"
	"likewise/storage"
	"likewise/storage/storagetest"
	"likewise/storage/transfer"
)

// An import takes two round trips for each transaction, and runs one transaction at a time in each region.
func TestCockroachImportWritesOneSlotOfARegionAtATime(t *testing.T) { // R42, R58
	t.Parallel()
	e, network := onCockroach(t), wan.New(wan.Uniform(150*time.Millisecond))
	network.Place(e.Addr(), "us")
	distant, err := network.Forward(t.Context(), "eu", e.Addr())
	require.NoError(t, err)
	storagetest.RunJob(t, func(ctx context.Context) { _ = network.Run(ctx) })
	s := storagetest.Open(t, strings.Replace(e.url, e.Addr(), distant, 1))

	slots := []storage.Slot{0, 40, 100, 101, 200, 255} // two in each region
	file, slotOfUser := "user_id,video_id,reaction,created_at\n", map[storage.UserID]storage.Slot{}
	// Each slot gets 32 reactions, the most that one transaction writes with CockroachDB's default settings.
	for i := range 32 * len(slots) {
		file += fmt.Sprintf("%d,cat,1,2020-01-01\n", i)
		slotOfUser[storage.UserID(fmt.Sprint(i))] = slots[i%len(slots)]
	}
	before := len(e.RoundTrips())
	summary, err := transfer.Importer{
		Store: s, Progress: func(int64, int64) {},
		SlotOf: func(_ storage.VideoID, user storage.UserID) storage.Slot { return slotOfUser[user] },
	}.Import(t.Context(), io.NewSectionReader(strings.NewReader(file), 0, int64(len(file))))
	require.NoError(t, err)
	require.Equal(t, transfer.Summary{Changed: len(slotOfUser)}, summary)

	background := regexp.MustCompile(`^$|^SELECT clock_timestamp|placements|AS OF SYSTEM TIME`)
	trips := slices.DeleteFunc(e.RoundTrips()[before:], func(trip []string) bool { return len(trip) == 1 && background.MatchString(trip[0]) })
	require.Len(t, trips, 2*len(slots)+9, "two for each slot, and nine to check erasures and tombstones, and to store the progress")
	for _, region := range []string{"eu", "us", "ap"} {
		var steps []string
		for _, statement := range e.Sent() {
			for _, step := range []string{lockHead, advanceHead} {
				if strings.HasPrefix(statement, step) && strings.Contains(statement, "home_region = '"+region+"'") {
					steps = append(steps, step)
				}
			}
		}
		require.Equal(t, []string{lockHead, advanceHead, lockHead, advanceHead}, steps, "transactions in %s overlap", region)
	}
}
