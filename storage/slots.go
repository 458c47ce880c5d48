package storage

import (
	"fmt"
	"slices"
)

// slotCollector collects and validates the region of each slot from database rows. The zero
// value is ready to use.
type slotCollector struct {
	regions SlotRegions
	seen    int
}

// put adds one row. Each slot must appear only once and must have a region.
func (r *slotCollector) put(slot int64, region string) error {
	switch {
	case slot < 0 || slot >= Slots:
		return fmt.Errorf("slot %d: want 0 to %d", slot, Slots-1)
	case region == "":
		return fmt.Errorf("slot %d has no region", slot)
	case r.regions[slot] != "":
		return fmt.Errorf("slot %d has two regions, %q and %q", slot, r.regions[slot], region)
	}
	r.regions[slot] = region
	r.seen++
	return nil
}

// complete fails unless every slot has a region.
func (r *slotCollector) complete() error {
	if r.seen != Slots {
		return fmt.Errorf("%d of %d slots have a region", r.seen, Slots)
	}
	return nil
}

// AllSlots returns every slot, in order.
func AllSlots() []Slot {
	slots := make([]Slot, Slots)
	for i := range slots {
		slots[i] = Slot(i)
	}
	return slots
}

// SlotRegions maps each slot to a region.
type SlotRegions [Slots]string

// Regions lists the regions in the order of their first slots.
func (homes *SlotRegions) Regions() []string {
	var regions []string
	for r := range homes.ranges() {
		if !slices.Contains(regions, r.region) {
			regions = append(regions, r.region)
		}
	}
	return regions
}

// slotRange is a range of consecutive slots with the same home region.
type slotRange struct {
	first, last int
	region      string
}

// ranges yields the ranges in order. The second value is true for the last range.
func (homes *SlotRegions) ranges() func(yield func(slotRange, bool) bool) {
	return func(yield func(slotRange, bool) bool) {
		for first := 0; first < Slots; {
			end := first + 1
			for end < Slots && homes[end] == homes[first] {
				end++
			}
			if !yield(slotRange{first, end - 1, homes[first]}, end == Slots) {
				return
			}
			first = end
		}
	}
}
