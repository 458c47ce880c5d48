// Package stored reads a database's tables for the checkers, and waits until the database is idle.
// It uses its own SQL, because the product's queries are under test.
package stored

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/e2e/check"
	"likewise/storage"
)

// Snapshot reads the change log, heads, reactions and counter shards in one transaction.
func Snapshot(ctx context.Context, url string) (check.Snapshot, error) {
	return SnapshotSince(ctx, url, nil, "")
}

// SnapshotSince is like [Snapshot], but reads less. It reads each slot's changes starting at the offset from[slot].
// It reads the reactions and counter shards only of videos whose names begin with prefix.
func SnapshotSince(ctx context.Context, url string, from map[storage.Slot]int64, prefix string) (snap check.Snapshot, err error) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return snap, fmt.Errorf("connecting to read a snapshot: %w", err)
	}
	defer conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // the connection only reads

	snap = check.Snapshot{Shards: map[check.ShardKey]storage.Tally{}, Heads: map[storage.Slot]int64{}}
	err = pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if err := readLog(ctx, tx, from, &snap); err != nil {
			return fmt.Errorf("reading the change log: %w", err)
		}
		return readVideos(ctx, tx, prefix, &snap)
	})
	return snap, err
}

// KeepDeletedChanges lets [Snapshot] return the whole change log, even after the retention job has deleted old entries.
// It installs a trigger that saves a copy of each deleted entry.
func KeepDeletedChanges(ctx context.Context, url string) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // the statements have committed

	_, err = conn.Exec(ctx, `CREATE TABLE deleted_changes (LIKE changes INCLUDING INDEXES);
		CREATE VIEW all_changes AS TABLE changes UNION ALL TABLE deleted_changes;
		CREATE FUNCTION keep_change() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO deleted_changes SELECT OLD.*; RETURN NULL; END';
		CREATE TRIGGER keep AFTER DELETE ON changes FOR EACH ROW EXECUTE FUNCTION keep_change()`)
	return err
}

// readLog adds the change log, and each slot's next log offset, to snap.
func readLog(ctx context.Context, tx pgx.Tx, from map[storage.Slot]int64, snap *check.Snapshot) error {
	var slots, offsets []int64
	var slot storage.Slot
	var next int64
	err := forEachRow(ctx, tx, `SELECT slot, next_offset FROM slots`, nil, []any{&slot, &next}, func() {
		snap.Heads[slot] = next
		slots = append(slots, int64(slot))
		offsets = append(offsets, from[slot])
	})
	if err != nil {
		return err
	}

	var table string
	if err := tx.QueryRow(ctx, "SELECT coalesce(to_regclass('all_changes')::TEXT, 'changes')").Scan(&table); err != nil {
		return err
	}

	var c check.Change
	var began time.Time
	return forEachRow(ctx, tx, `SELECT slot, log_offset, video_id, user_id, previous, next, version, counter_slot, changed_at
		FROM `+table+` JOIN unnest($1::INT8[], $2::INT8[]) AS s (slot, first) USING (slot)
		WHERE log_offset >= first ORDER BY slot, log_offset`, []any{slots, offsets},
		[]any{&c.Slot, &c.Offset, &c.Key.Video, &c.Key.User, &c.Previous, &c.Next, &c.Version, &c.CounterSlot, &began},
		func() {
			c.Began = began.UnixMicro()
			snap.Changes = append(snap.Changes, c)
		})
}

// readVideos adds the reactions, counter shards and repairs to snap, for videos whose names begin with prefix.
func readVideos(ctx context.Context, tx pgx.Tx, prefix string, snap *check.Snapshot) error {
	var r check.Row
	err := forEachRow(ctx, tx, `SELECT slot, video_id, user_id, reaction, version, counter_slot
		FROM reactions WHERE left(video_id, length($1)) = $1`, []any{prefix},
		[]any{&r.Slot, &r.Key.Video, &r.Key.User, &r.Reaction, &r.Version, &r.CounterSlot},
		func() { snap.Rows = append(snap.Rows, r) })
	if err != nil {
		return err
	}

	var k check.ShardKey
	var tally storage.Tally
	err = forEachRow(ctx, tx, `SELECT video_id, counter_slot, likes, dislikes
		FROM counter_shards WHERE left(video_id, length($1)) = $1`, []any{prefix},
		[]any{&k.Video, &k.Slot, &tally.Likes, &tally.Dislikes},
		func() { snap.Shards[k] = tally })
	if err != nil {
		return err
	}

	return forEachRow(ctx, tx, `SELECT video_id, counter_slot FROM audits WHERE left(video_id, length($1)) = $1`, []any{prefix},
		[]any{&k.Video, &k.Slot}, func() { snap.Repaired = append(snap.Repaired, k) })
}

// forEachRow runs a query. For each row, it scans the columns into dest and then calls onRow.
func forEachRow(ctx context.Context, tx pgx.Tx, sql string, args, dest []any, onRow func()) error {
	rows, _ := tx.Query(ctx, sql, args...) // ForEachRow returns the error
	_, err := pgx.ForEachRow(rows, dest, func() error {
		onRow()
		return nil
	})
	return err
}
