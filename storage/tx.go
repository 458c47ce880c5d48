package storage

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Tx is a transaction of a background job on the primary. It runs the statements in
// sql/ by their file names, and sends all queued statements in one round trip.
type Tx struct {
	store *Store
	conn  *pgxpool.Conn
	batch *pgx.Batch
}

// Transact calls do, then sends the statements that are still queued together with COMMIT.
// A callback cannot prevent that COMMIT, so the conditions of these statements must be errors in SQL.
// Transact does not retry. After an error, the transaction may have committed.
func (s *Store) Transact(ctx context.Context, do func(context.Context, *Tx) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := acquire(ctx, s.admin)
	if err != nil {
		return err
	}
	defer release(ctx, conn)
	tx := &Tx{store: s, conn: conn, batch: &pgx.Batch{}}
	tx.batch.Queue(s.sql.dialect.begin)
	s.primary.Queue(tx.batch, new(string))
	if err := do(ctx, tx); err != nil {
		return err
	}
	tx.batch.Queue(commitSQL).Exec(expectCommit(func() {}))
	return tx.Flush(ctx)
}

// Queue adds a statement to the next round trip.
func (tx *Tx) Queue(name string, args ...any) *pgx.QueuedQuery {
	text := tx.store.sql.text(statement(name))
	if text == "" {
		panic("storage: no statement sql/" + name + ".sql") // the database would accept the empty text
	}
	return tx.batch.Queue(text, args...)
}

// AddToCounterShards queues the statements that add deltas, in the lock order of a write.
func (tx *Tx) AddToCounterShards(deltas map[ShardKey]Delta) {
	att := &attempt{plan: &plan{deltas: deltas}, shards: map[ShardKey]CounterShard{}}
	att.queueShards(tx.batch, tx.store.sql.anywhere, func() {})
}

// Flush sends the queued statements and runs their callbacks.
func (tx *Tx) Flush(ctx context.Context) error {
	batch := tx.batch
	tx.batch = &pgx.Batch{}
	return send(ctx, tx.conn, batch)
}
