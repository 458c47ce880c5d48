package storage

import "fmt"

// slotRegions collects and validates the region of each slot from database rows. The zero
// value is ready to use.
type slotRegions struct {
	regions [Slots]string
	seen    int
}

// put adds one row. Each slot must appear only once and must have a region.
func (r *slotRegions) put(slot int64, region string) error {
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
func (r *slotRegions) complete() error {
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
