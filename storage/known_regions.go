package storage

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

const readKnownRegions statement = "read_known_regions"

// KnownRegions returns the sorted regions of all topology epochs, including regions that no
// longer serve slots.
func (s *Store) KnownRegions(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	rows, _ := s.reads.Query(ctx, s.sql.text(readKnownRegions)) // CollectRows returns the error
	known, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, fmt.Errorf("read known regions: %w", s.asConnectError(ctx, unavailable(err)))
	}
	return known, nil
}
