package sqlstore

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likewise/storage/internal/pgsession"
	"likewise/storage/sqldb"
)

// KnownRegions returns, sorted, every region that serves slots or has served slots in an earlier topology.
func (s *Store) KnownRegions(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.DB.Timeouts.Read)
	defer cancel()

	rows, _ := s.DB.Reads.Query(ctx, s.DB.SQL.Text("read_known_regions")) // CollectRows returns the error
	known, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, fmt.Errorf("read known regions: %w", s.DB.AsConnectError(ctx, sqldb.Unavailable(err)))
	}
	return known, nil
}

// NextIncarnation returns a number higher than any returned before for this node name. The
// number distinguishes a restarted node from its earlier runs.
func (s *Store) NextIncarnation(ctx context.Context, node string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, s.DB.Timeouts.Read)
	defer cancel()

	var incarnation int64
	batch := &pgx.Batch{}
	batch.Queue(s.DB.SQL.Text("next_incarnation"), node).QueryRow(sqldb.ScanRow(&incarnation))

	if err := pgsession.Send(ctx, s.DB.Writes, batch); err != nil {
		return 0, fmt.Errorf("allocate an incarnation for %q: %w", node, s.DB.AsConnectError(ctx, sqldb.Unavailable(err)))
	}
	return incarnation, nil
}
