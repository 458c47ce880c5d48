package schema

import (
	"slices"

	"likewise/storage"
)

// Rebalance gives each region an equal share of the slots, plus or minus one, and reassigns as few slots as
// possible. If regions is empty, nothing changes.
//
// A region with too many slots gives up its highest-numbered slots. Its lowest slot should not move, because the
// region writes the counter rows of all low-traffic videos to that slot.
func Rebalance(served storage.SlotRegions, regions []string) storage.SlotRegions {
	if len(regions) == 0 {
		return served
	}

	quota := slotQuotas(&served, regions)
	var free []int
	for slot, region := range served {
		if quota[region] == 0 {
			free = append(free, slot)
			continue
		}
		quota[region]--
	}

	for _, region := range regions {
		for ; quota[region] > 0; quota[region]-- {
			served[free[0]] = region
			free = free[1:]
		}
	}

	return served
}

// slotQuotas returns how many slots each region should serve. The remainder goes to the regions
// that now have the most slots, one slot each.
func slotQuotas(served *storage.SlotRegions, regions []string) map[string]int {
	has := make(map[string]int, len(regions))
	for _, region := range served {
		has[region]++
	}

	bySize := slices.Clone(regions)
	slices.SortStableFunc(bySize, func(a, b string) int { return has[b] - has[a] })

	quota := make(map[string]int, len(regions))
	for i, region := range bySize {
		quota[region] = storage.Slots / len(regions)
		if i < storage.Slots%len(regions) {
			quota[region]++
		}
	}

	return quota
}
