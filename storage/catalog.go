package storage

import (
	"sync/atomic"
)

// catalog has the text of every statement, in the database's dialect. It is
// safe for concurrent use.
type catalog struct {
	dialect *dialect
	// anywhere holds the statements without a region filter.
	anywhere statements
	// current is nil while the rows' regions are unknown.
	current atomic.Pointer[placement]
	// newestStale is the number of the newest placement that was invalidated.
	newestStale atomic.Int64
	// stale signals that the placement must be reloaded. Its capacity is one.
	stale chan struct{}
}

// placement maps each slot to the region that stores its rows, as the schema on
// CockroachDB computes it.
type placement struct {
	number int64
	homes  SlotRegions
	texts  map[string]statements // by region
	lowest map[string]Slot       // by region
}

// lowestSlot returns the lowest slot that has the same home region as slot.
func (p *placement) lowestSlot(slot Slot) Slot { return p.lowest[p.homes[slot]] }

func newCatalog(d *dialect) (*catalog, error) {
	anywhere, err := scope{dialect: d, at: d.followAt}.statements()
	if err != nil {
		return nil, err
	}
	return &catalog{dialect: d, anywhere: anywhere, stale: make(chan struct{}, 1)}, nil
}

// text returns a statement without a region filter.
func (c *catalog) text(name statement) string { return c.anywhere[name] }

// forSlots returns the statements for a write transaction on slots. For a single slot with
// a known home region, the statements filter by that region, and forSlots also returns the
// placement used. Otherwise the placement is nil. A transaction must take all its
// statements from one call.
func (c *catalog) forSlots(slots ...int64) (statements, *placement) {
	p := c.current.Load()
	if p == nil || len(slots) != 1 {
		return c.anywhere, nil
	}
	return p.texts[p.homes[slots[0]]], p
}

// setPlacement installs a placement and reports whether it did. It ignores a placement
// unless it is newer than the current one and all invalidated ones.
func (c *catalog) setPlacement(number int64, homes SlotRegions) (changed bool, err error) {
	before := c.current.Load()
	if number <= c.newestStale.Load() || before != nil && number <= before.number {
		return false, nil
	}
	p := &placement{number: number, homes: homes, texts: map[string]statements{}, lowest: map[string]Slot{}}
	for slot, region := range homes {
		if p.texts[region] != nil {
			continue
		}
		texts, err := scope{dialect: c.dialect, column: placementColumn(number), region: region, at: c.dialect.followAt}.statements()
		if err != nil {
			return false, err
		}
		p.texts[region], p.lowest[region] = texts, Slot(slot)
	}
	return c.current.CompareAndSwap(before, p), nil
}

// invalidate drops a placement after a statement based on it missed a row. It reports
// whether a retry can help. A retry cannot help if p is nil, because the statement had no
// region filter.
func (c *catalog) invalidate(p *placement) bool {
	if p == nil {
		return false
	}
	for old := c.newestStale.Load(); old < p.number && !c.newestStale.CompareAndSwap(old, p.number); {
		old = c.newestStale.Load()
	}
	if c.current.CompareAndSwap(p, nil) {
		c.signalStale()
	}
	return true
}

// signalStale requests a reload of the placement.
func (c *catalog) signalStale() {
	select {
	case c.stale <- struct{}{}:
	default: // a reload is already pending
	}
}
