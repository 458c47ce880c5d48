package sqldb

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/internal/pgsession"
)

// Tx is a transaction of a background job on the primary. It runs the statements in
// sql/ by their file names, and sends all queued statements in one round trip.
type Tx struct {
	DB       *DB
	conn     *pgxpool.Conn
	Batch    *pgx.Batch
	identity string
}

// Transact runs do in a transaction, then sends the statements that are still queued together with
// COMMIT. The callbacks of those statements run too late to prevent the COMMIT, so a statement must raise
// an SQL error to abort. Transact does not retry. After an error, the transaction may have committed.
func (db *DB) Transact(ctx context.Context, do func(context.Context, *Tx) error) error {
	return db.transact(ctx, db.Admin, db.SQL.Traits.Begin, do)
}

// Snapshot is like Transact, but read-only, and all statements see one snapshot. On
// CockroachDB the snapshot is some seconds old, so that it delays no write.
func (db *DB) Snapshot(ctx context.Context, do func(context.Context, *Tx) error) error {
	return db.transact(ctx, db.Admin, db.SQL.Traits.BeginSnapshot, do)
}

// Read runs do in a transaction, like Transact, but on the read-only connections that serve clients.
func (db *DB) Read(ctx context.Context, do func(context.Context, *Tx) error) error {
	return db.transact(ctx, db.Reads, db.SQL.Traits.Begin, do)
}

// Exec runs one statement in a transaction of its own, and discards the statement's rows.
func (db *DB) Exec(ctx context.Context, name string, args ...any) error {
	return db.Transact(ctx, func(_ context.Context, tx *Tx) error {
		tx.Queue(name, args...)
		return nil
	})
}

func (db *DB) transact(ctx context.Context, pool *pgsession.Pool, begin string, do func(context.Context, *Tx) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, db.Timeouts.Attempt, ErrAttemptTimeout)
	defer cancel()

	conn, err := db.Acquire(ctx, pool)
	if err != nil {
		return Unavailable(err)
	}
	defer db.Release(ctx, conn)

	tx := &Tx{DB: db, conn: conn, Batch: &pgx.Batch{}}
	tx.Batch.Queue(begin)
	db.Primary.Queue(tx.Batch, &tx.identity)
	if db.Dialect() == CockroachDB && pool == db.Admin { // only Transact and Snapshot offer Tx.Identity
		tx.Queue("read_identity").QueryRow(ScanRow(&tx.identity))
	}

	if err := do(ctx, tx); err != nil {
		return err
	}

	tx.Batch.Queue(CommitSQL).Exec(ExpectCommit(func() {}))
	return tx.Flush(ctx)
}

// Identity returns a string that changes whenever the database may have lost writes. Call it in Transact
// or Snapshot, after the first Flush.
func (tx *Tx) Identity() string { return tx.identity }

// Queue adds a statement to the next round trip.
func (tx *Tx) Queue(name string, args ...any) *pgx.QueuedQuery {
	text := tx.DB.SQL.Text(Statement(name))
	if text == "" {
		panic("storage: no statement sql/*/" + name + ".sql") //nolint:forbidigo // a bug, and the database would accept the empty text
	}

	return tx.Batch.Queue(text, args...)
}

// Flush sends the queued statements and runs their callbacks.
func (tx *Tx) Flush(ctx context.Context) error {
	batch := tx.Batch
	if batch.Len() == 0 {
		return nil
	}

	tx.Batch = &pgx.Batch{}
	return Unavailable(Send(ctx, tx.conn, batch))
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
// run is DB.Transact, DB.Snapshot or DB.Read.
func Collect[T any](
	ctx context.Context, run func(context.Context, func(context.Context, *Tx) error) error, row pgx.RowToFunc[T], name string, args ...any,
) ([]T, error) {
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

// ScanInto returns a callback that scans each row into targets, and stores the number of rows in count.
func ScanInto(count *int, targets ...any) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		tag, err := pgx.ForEachRow(rows, targets, func() error { return nil })
		*count = int(tag.RowsAffected())
		return err
	}
}

// Column returns one field of each row, as an array for unnest.
func Column[R, F any](rows []R, field func(R) F) []F {
	values := make([]F, len(rows))
	for i, r := range rows {
		values[i] = field(r)
	}
	return values
}

// ScanRow returns a callback that scans a statement's only row into targets. A missing row is an error.
func ScanRow(targets ...any) func(pgx.Row) error {
	return func(row pgx.Row) error { return row.Scan(targets...) }
}
