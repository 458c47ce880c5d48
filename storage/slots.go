package storage

import "fmt"

// slotRegions gathers which region each slot has from rows of a database, which
// may say anything. The zero value is ready.
type slotRegions struct {
	regions [Slots]string
	seen    int
}

// put takes one row. Each slot stands in one, with a region.
func (r *slotRegions) put(slot int64, region string) error {
	switch {
	case slot < 0 || slot >= Slots:
		return fmt.Errorf("slot %d: they are 0 to %d", slot, Slots-1)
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
