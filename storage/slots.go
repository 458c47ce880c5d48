package storage

import (
	"slices"
)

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

// Regions lists each region once, ordered by the lowest slot number assigned to the region.
func (homes *SlotRegions) Regions() []string {
	var regions []string
	for r := range homes.Ranges() {
		if !slices.Contains(regions, r.Region) {
			regions = append(regions, r.Region)
		}
	}
	return regions
}

// SlotRange is a range of consecutive slots with the same home region.
type SlotRange struct {
	First, Last int
	Region      string
}

// Ranges yields the ranges in order. The second value is true for the last range.
func (homes *SlotRegions) Ranges() func(yield func(SlotRange, bool) bool) {
	return func(yield func(SlotRange, bool) bool) {
		for first := 0; first < Slots; {
			end := first + 1
			for end < Slots && homes[end] == homes[first] {
				end++
			}

			if !yield(SlotRange{first, end - 1, homes[first]}, end == Slots) {
				return
			}
			first = end
		}
	}
}

// Topology says which region serves a slot.
type Topology struct {
	// Epoch is the topology's version. It increases with every change, so the highest epoch is current.
	Epoch   int64
	Regions SlotRegions
	// Origin tells this installation's database from the databases of other installations. A backup and restore
	// preserves it.
	Origin string
	// Identity is the database's identity at the time of the read. Unlike Origin, it tells a copy from the original.
	// Server is the address from which the topology was read.
	Identity, Server string
}
