package storage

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
)

// readPlacement reads the region that stores each slot's rows. Only CockroachDB has it.
const readPlacement statement = "read_placement"

// placementColumn returns the column that computes a row's region under a placement. Each
// placement has its own column in every table that is partitioned by slot.
func placementColumn(number int64) string {
	if number == 1 {
		return "home_region"
	}
	return "home_region_" + strconv.FormatInt(number, 10)
}

const (
	placementTimeout = 2 * time.Second
	// These values bound the backoff between reads of a placement that is unreadable or not yet
	// active. Writes continue meanwhile.
	placementWait    = 250 * time.Millisecond
	placementWaitMax = 30 * time.Second
)

// placementLoader keeps a catalog's placement, the region of each slot's rows, up to date.
type placementLoader struct {
	sql  *catalog
	read func(context.Context) (number int64, homes SlotRegions, err error)
	log  *zap.Logger

	failing atomic.Bool // the last read failed, and the failure was logged
}

// logFirstFailure logs a failed read, unless the previous read also failed.
func (p *placementLoader) logFirstFailure(err error) {
	if failed := err != nil; !p.failing.Swap(failed) && failed {
		p.log.Warn("placement not read; statements name no regions until a retry succeeds", zap.Error(err))
	}
}

// load reads the active placement and passes it to the catalog. It reports whether
// statements now name the regions of their rows.
func (p *placementLoader) load(ctx context.Context) (placed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, placementTimeout)
	defer cancel()
	number, homes, err := p.read(ctx)
	if err != nil {
		return false, fmt.Errorf("read placement: %w", err)
	}
	changed, err := p.sql.setPlacement(number, homes)
	if changed {
		p.log.Info("statements name the regions of their rows", zap.Int64("placement", number))
	}
	return p.sql.current.Load() != nil, err
}

// run reloads the placement whenever the catalog invalidates it, until ctx ends.
func (p *placementLoader) run(ctx context.Context) {
	for {
		select {
		case <-p.sql.stale:
			p.log.Info("statements name no regions until a placement is read")
			p.reload(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// reload retries load until the catalog has a placement. It gives up if the table does not exist.
func (p *placementLoader) reload(ctx context.Context) {
	// Each wait is between a half of its bound and the bound.
	policy := &backoff.ExponentialBackOff{InitialInterval: placementWait * 3 / 4, MaxInterval: placementWaitMax * 3 / 4, RandomizationFactor: 1.0 / 3, Multiplier: 2}
	_, _ = backoff.Retry(ctx, func() (bool, error) { // fails only when ctx ends
		placed, err := p.load(ctx)
		if placed || isUndefinedTable(err) || ctx.Err() != nil {
			return placed, nil
		}
		p.logFirstFailure(err)
		return false, ErrStaleMap
	}, backoff.WithBackOff(policy), backoff.WithMaxElapsedTime(0))
}

// loadPlacement reads the placement, if the database places rows in regions. It logs a
// failure and returns no error, because writes then only get a longer query plan.
func (s *Store) loadPlacement(ctx context.Context) {
	if s.placementLoader == nil {
		return
	}
	_, err := s.placementLoader.load(ctx)
	if isUndefinedTable(err) {
		return
	}
	if s.placementLoader.logFirstFailure(err); err != nil {
		s.sql.signalStale()
	}
}

// scanPlacement scans the rows of readPlacement. It returns ErrNoSchema if there are none.
func scanPlacement(rows pgx.Rows, err error) (int64, SlotRegions, error) {
	all, err := scanPlacements(rows, err)
	if len(all) == 0 {
		return 0, SlotRegions{}, cmp.Or(err, ErrNoSchema)
	}
	return all[0].number, all[0].homes, nil
}
