package storage

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/primary"
)

// Tx is a transaction of a background job on the primary. It runs the statements in
// sql/ by their file names, and sends all queued statements in one round trip.
type Tx struct {
	store    *Store
	conn     *pgxpool.Conn
	batch    *pgx.Batch
	identity string
}

// Transact calls do, then sends the statements that are still queued together with COMMIT.
// A callback cannot prevent that COMMIT, so the conditions of these statements must be errors in SQL.
// Transact does not retry. After an error, the transaction may have committed.
func (s *Store) Transact(ctx context.Context, do func(context.Context, *Tx) error) error {
	return s.transact(ctx, s.admin, s.primary, s.sql.dialect.begin, do)
}

// Snapshot is like Transact, but read-only, and all statements see one snapshot. On
// CockroachDB the snapshot is some seconds old, so that it delays no write.
func (s *Store) Snapshot(ctx context.Context, do func(context.Context, *Tx) error) error {
	return s.transact(ctx, s.admin, s.primary, s.sql.dialect.beginSnapshot, do)
}

// Read is like Transact, on the read-only connections that serve clients.
func (s *Store) Read(ctx context.Context, do func(context.Context, *Tx) error) error {
	return s.transact(ctx, s.reads, s.primary, s.sql.dialect.begin, do)
}

// Sweep is like Transact, on the connection of Config.SweepURL, whose user may delete rows.
func (s *Store) Sweep(ctx context.Context, do func(context.Context, *Tx) error) error {
	return s.transact(ctx, s.sweeps, s.sweepPrimary, s.sql.dialect.begin, do)
}

func (s *Store) transact(ctx context.Context, pool *pgxpool.Pool, tracker *primary.Tracker, begin string, do func(context.Context, *Tx) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := acquire(ctx, pool)
	if err != nil {
		return unavailable(err)
	}
	defer release(ctx, conn)
	tx := &Tx{store: s, conn: conn, batch: &pgx.Batch{}}
	tx.batch.Queue(begin)
	tracker.Queue(tx.batch, &tx.identity)
	if err := do(ctx, tx); err != nil {
		return err
	}
	tx.batch.Queue(commitSQL).Exec(expectCommit(func() {}))
	return tx.Flush(ctx)
}

// Identity returns the database's identity after the first Flush: see Store.Identity.
func (tx *Tx) Identity() string { return tx.identity }

// Queue adds a statement to the next round trip.
func (tx *Tx) Queue(name string, args ...any) *pgx.QueuedQuery {
	text := tx.store.sql.text(statement(name))
	if text == "" {
		panic("storage: no statement sql/*/" + name + ".sql") //nolint:forbidigo // a bug, and the database would accept the empty text
	}
	return tx.batch.Queue(text, args...)
}

// AddToCounterShards queues the statements that add deltas, in the lock order of a write.
func (tx *Tx) AddToCounterShards(deltas map[ShardKey]Tally) {
	att := &attempt{plan: &plan{deltas: deltas}, shards: map[ShardKey]CounterShard{}}
	att.queueShards(tx.batch, tx.store.sql.anywhere, func() {})
}

// Flush sends the queued statements and runs their callbacks.
func (tx *Tx) Flush(ctx context.Context) error {
	batch := tx.batch
	if batch.Len() == 0 {
		return nil
	}
	tx.batch = &pgx.Batch{}
	return unavailable(send(ctx, tx.conn, batch))
}

// ForEach returns a callback for a queued statement that scans each row into targets and calls do.
func ForEach(targets []any, do func()) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, targets, func() error {
			do()
			return nil
		})
		return err
	}
}

// AppendTo returns a callback for a queued statement that appends its rows to a slice.
func AppendTo[T any](to *[]T, row pgx.RowToFunc[T]) func(pgx.Rows) error {
	return func(rows pgx.Rows) (err error) {
		*to, err = pgx.AppendRows(*to, rows, row)
		return err
	}
}

// Collect runs one statement in a transaction of its own, and returns its rows.
// run is Store.Transact, Store.Snapshot, Store.Read or Store.Sweep.
func Collect[T any](ctx context.Context, run func(context.Context, func(context.Context, *Tx) error) error, row pgx.RowToFunc[T], name string, args ...any) ([]T, error) {
	var all []T
	err := run(ctx, func(_ context.Context, tx *Tx) error {
		tx.Queue(name, args...).Query(AppendTo(&all, row))
		return nil
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// scanInto returns a callback that scans each row into targets, and stores the number of rows in count.
func scanInto(count *int, targets ...any) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		tag, err := pgx.ForEachRow(rows, targets, func() error { return nil })
		*count = int(tag.RowsAffected())
		return err
	}
}
