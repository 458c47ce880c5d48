package bulk

import (
	"context"
	"fmt"
)

// fillBatchSize is how many reactions one transaction inserts.
const fillBatchSize = 250_000

// Fill inserts n reactions to a video, with the same effect as n writes, and returns the number
// of likes. The video must have no reactions, and the database no other writer. progress, if
// not nil, receives the number of reactions inserted so far.
func (db *DB) Fill(ctx context.Context, video string, n int, progress func(int)) (likes int, err error) {
	// The fill needs no durability: it is not measured and can be repeated.
	if _, err := db.conn.Exec(ctx, "SET synchronous_commit = off; SET work_mem = '256MB'"); err != nil {
		return 0, fmt.Errorf("insert reactions to %q: %w", video, err)
	}
	for first := 1; first <= n; first += fillBatchSize {
		last := min(first+fillBatchSize-1, n)
		if _, err := db.conn.Exec(ctx, fillSQL, video, first, last); err != nil {
			return 0, fmt.Errorf("insert reactions %d to %d to %q: %w", first, last, video, err)
		}
		if progress != nil {
			progress(last)
		}
	}
	return n - n/10, nil
}

// VacuumAndCheckpoint updates statistics and visibility maps and flushes dirty pages. After
// Fill, the database would otherwise do this work during the measurement.
func (db *DB) VacuumAndCheckpoint(ctx context.Context) error {
	for _, text := range []string{"VACUUM (ANALYZE) reactions, changes, slots, counter_shards", "CHECKPOINT"} {
		if _, err := db.conn.Exec(ctx, text); err != nil {
			return fmt.Errorf("vacuum and checkpoint: %w", err)
		}
	}
	return nil
}
