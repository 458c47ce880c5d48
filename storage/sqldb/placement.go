package sqldb

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
)

// Catalog has the text of every statement, in the database's dialect. It is
// safe for concurrent use.
type Catalog struct {
	Traits *Traits
	// Anywhere holds the statements without a region filter.
	Anywhere Statements
	// current maps each slot to the region that stores its rows. It is nil while the regions are unknown.
	current atomic.Pointer[Placement]
	// newestStale is the version of the newest slot-to-region map that was invalidated.
	newestStale atomic.Int64
	// stale signals that the slot-to-region map must be reloaded. Its capacity is one.
	stale chan struct{}
}

// Placement maps each slot to the region that stores its rows, as the schema on
// CockroachDB computes it.
type Placement struct {
	number int64
	homes  storage.SlotRegions
	texts  map[string]Statements   // by region
	lowest map[string]storage.Slot // by region
}

// LowestSlot returns the lowest slot that has the same home region as slot.
func (p *Placement) LowestSlot(slot storage.Slot) storage.Slot { return p.lowest[p.homes[slot]] }

// NewCatalog renders every SQL statement for a dialect, at first without region filters.
func NewCatalog(d *Traits) (*Catalog, error) {
	anywhere, err := Scope{Dialect: d, At: d.FollowAt}.Statements()
	if err != nil {
		return nil, err
	}
	return &Catalog{Traits: d, Anywhere: anywhere, stale: make(chan struct{}, 1)}, nil
}

// Text returns a statement without a region filter.
func (c *Catalog) Text(name Statement) string { return c.Anywhere[name] }

// ForSlots returns the statements for a write transaction on slots. For a single slot with a known home region,
// the statements filter by that region, and ForSlots also returns the slot-to-region map used. Otherwise the map
// is nil. A transaction must take all its statements from one call, because the map may change between calls.
func (c *Catalog) ForSlots(slots ...int64) (Statements, *Placement) {
	p := c.current.Load()
	if p == nil || len(slots) != 1 {
		return c.Anywhere, nil
	}
	return p.texts[p.homes[slots[0]]], p
}

// setPlacement installs a slot-to-region map and reports whether it did. It ignores the map
// unless its version number exceeds those of the current map and all invalidated maps.
func (c *Catalog) setPlacement(number int64, homes storage.SlotRegions) (changed bool, err error) {
	before := c.current.Load()
	if number <= c.newestStale.Load() || before != nil && number <= before.number {
		return false, nil
	}

	p := &Placement{number: number, homes: homes, texts: map[string]Statements{}, lowest: map[string]storage.Slot{}}
	for slot, region := range homes {
		if p.texts[region] != nil {
			continue
		}

		texts, err := Scope{Dialect: c.Traits, Column: PlacementColumn(number), Region: region, At: c.Traits.FollowAt}.Statements()
		if err != nil {
			return false, err
		}
		p.texts[region] = texts
		p.lowest[region] = storage.Slot(slot)
	}

	return c.current.CompareAndSwap(before, p), nil
}

// Invalidate drops the slot-to-region map p after a statement based on it missed a row. It
// reports whether a retry can help. A retry cannot help if p is nil, because the statement had
// no region filter.
func (c *Catalog) Invalidate(p *Placement) bool {
	if p == nil {
		return false
	}

	for {
		newest := c.newestStale.Load()
		if newest >= p.number || c.newestStale.CompareAndSwap(newest, p.number) {
			break
		}
	}

	dropped := c.current.CompareAndSwap(p, nil)
	if dropped {
		c.signalStale()
	}
	return true
}

// signalStale requests a reload of the slot-to-region map.
func (c *Catalog) signalStale() {
	select {
	case c.stale <- struct{}{}:
	default: // a reload is already pending
	}
}

// ReadPlacement reads the region that stores each slot's rows. Only CockroachDB has it.
const ReadPlacement Statement = "read_placement"

// PlacementColumn returns the column that computes a row's region under one version of the
// slot-to-region map. Each version has its own column in every table that is partitioned by
// slot.
func PlacementColumn(number int64) string {
	if number == 1 {
		return "home_region"
	}
	return "home_region_" + strconv.FormatInt(number, 10)
}

const (
	// placementWait and placementWaitMax bound the backoff between reads of a slot-to-region map
	// that is unreadable or not yet active. Writes continue meanwhile.
	placementWait    = 250 * time.Millisecond
	placementWaitMax = 30 * time.Second
)

// placementLoader keeps a node's copy of the placement, the region of each slot's rows, up to date.
type placementLoader struct {
	sql     *Catalog
	read    func(context.Context) (number int64, homes storage.SlotRegions, err error)
	log     *zap.Logger
	timeout time.Duration // of one read

	failures *failurelog.Log
}

// load reads which region stores each slot, and renders the SQL statements for each region. placed is true if write
// statements now name their region, so that CockroachDB need not plan lookups in other regions.
func (p *placementLoader) load(ctx context.Context) (placed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()

	number, homes, err := p.read(ctx)
	if err != nil {
		return false, fmt.Errorf("read placement: %w", err)
	}

	changed, err := p.sql.setPlacement(number, homes)
	if err != nil {
		return false, err
	}
	if changed {
		p.log.Info("loaded which region stores each slot: writes now query only that region", zap.Int64("placement", number))
	}

	return p.sql.current.Load() != nil, nil
}

// run reloads the slot-to-region map whenever a failed statement shows that the map is outdated, until ctx ends.
func (p *placementLoader) run(ctx context.Context) {
	for {
		select {
		case <-p.sql.stale:
			p.log.Info("reloading which region stores each slot: writes continue, but may be slower meanwhile")
			p.reload(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// reload retries until it has loaded a current slot-to-region map. It gives up if the table placements does not exist.
func (p *placementLoader) reload(ctx context.Context) {
	// The library's jitter is symmetric. To wait 50 to 100% of a delay, use 3/4 of the delay, plus or minus a third
	// of that.
	policy := &backoff.ExponentialBackOff{
		InitialInterval:     placementWait * 3 / 4,
		MaxInterval:         placementWaitMax * 3 / 4,
		RandomizationFactor: 1.0 / 3,
		Multiplier:          2,
	}

	_, _ = backoff.Retry(ctx, func() (bool, error) { // an error only says why the retries ended
		placed, err := p.load(ctx)
		if placed || IsUndefinedTable(err) || ctx.Err() != nil {
			return placed, backoff.Permanent(err)
		}

		p.failures.Record(err)
		return false, storage.ErrStaleMap
	}, backoff.WithBackOff(policy), backoff.WithMaxElapsedTime(0))
}

// LoadPlacement reads which region stores each slot's rows, on CockroachDB only. It only logs a failure, because
// writes stay correct without that map: their query plans are just less efficient.
func (db *DB) LoadPlacement(ctx context.Context) {
	if db.placementLoader == nil {
		return
	}

	_, err := db.placementLoader.load(ctx)
	if IsUndefinedTable(err) {
		return
	}

	db.placementLoader.failures.Record(err)
	if err != nil {
		db.SQL.signalStale()
	}
}

// scanPlacement scans the slot-to-region map that ReadPlacement returns. It returns ErrNoSchema
// if there are no rows.
func scanPlacement(rows pgx.Rows, err error) (int64, storage.SlotRegions, error) {
	all, err := ScanPlacements(rows, err)
	if len(all) == 0 {
		return 0, storage.SlotRegions{}, cmp.Or(err, ErrNoSchema)
	}
	return all[0].Number, all[0].Homes, nil
}

// SlotCollector collects and validates the region of each slot from database rows. The zero
// value is ready to use.
type SlotCollector struct {
	Regions storage.SlotRegions
	seen    int
}

// Put records a slot's region. It fails if the slot is out of range or already recorded, or if region is empty.
func (r *SlotCollector) Put(slot int64, region string) error {
	switch {
	case slot < 0 || slot >= storage.Slots:
		return fmt.Errorf("slot %d: want 0 to %d", slot, storage.Slots-1)
	case region == "":
		return fmt.Errorf("slot %d has no region", slot)
	case r.Regions[slot] != "":
		return fmt.Errorf("slot %d has two regions, %q and %q", slot, r.Regions[slot], region)
	}

	r.Regions[slot] = region
	r.seen++
	return nil
}

// Complete fails unless every slot has a region.
func (r *SlotCollector) Complete() error {
	if r.seen != storage.Slots {
		return fmt.Errorf("%d of %d slots have a region", r.seen, storage.Slots)
	}
	return nil
}

// StoredPlacement is one version of the slot-to-region map, as read from the database. Number 0
// means that none exists.
type StoredPlacement struct {
	Number int64
	Homes  storage.SlotRegions
}

// ScanPlacements builds one slot-to-region map for each version, in order, from rows of
// (version, slot, region).
func ScanPlacements(rows pgx.Rows, _ error) ([]StoredPlacement, error) { // ForEachRow returns the error
	var numbers []int64
	homes := map[int64]*SlotCollector{}

	var number, slot int64
	var region string
	_, err := pgx.ForEachRow(rows, []any{&number, &slot, &region}, func() error {
		if homes[number] == nil {
			numbers = append(numbers, number)
			homes[number] = &SlotCollector{}
		}
		return homes[number].Put(slot, region)
	})
	if err != nil {
		return nil, err
	}

	var all []StoredPlacement
	for _, n := range numbers {
		if err := homes[n].Complete(); err != nil {
			return nil, fmt.Errorf("placement %d: %w", n, err)
		}
		all = append(all, StoredPlacement{Number: n, Homes: homes[n].Regions})
	}

	return all, nil
}
