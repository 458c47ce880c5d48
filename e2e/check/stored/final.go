// Package stored reads what a database holds for the checkers, and waits until
// nodes leave it alone. It goes past the product's own code, which is what is checked.
package stored

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likewise/e2e/check"
	"likewise/storage"
)

// Snapshot reads all that a database holds, in one snapshot.
func Snapshot(ctx context.Context, url string) (check.Snapshot, error) {
	return SnapshotSince(ctx, url, nil, "")
}

// SnapshotSince reads in one snapshot the changes from some offsets on, slot by slot and in
// order, all heads, and what is there of the videos whose names begin with a prefix.
func SnapshotSince(ctx context.Context, url string, from map[storage.Slot]int64, prefix string) (check.Snapshot, error) {
	var part check.Snapshot
	err := snapshot(ctx, url, func(tx pgx.Tx) (err error) {
		part, err = readPart(ctx, tx, from, prefix)
		return err
	})
	if err != nil {
		return check.Snapshot{}, fmt.Errorf("reading what the database holds: %w", err)
	}
	return part, nil
}

// KeepDeletedChanges copies each change that a sweeper deletes, so that Part still reads the whole log.
func KeepDeletedChanges(ctx context.Context, url string) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // everything is committed
	_, err = conn.Exec(ctx, `CREATE TABLE deleted_changes (LIKE changes INCLUDING INDEXES);
		CREATE VIEW all_changes AS TABLE changes UNION ALL TABLE deleted_changes;
		CREATE FUNCTION keep_change() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO deleted_changes SELECT OLD.*; RETURN NULL; END';
		CREATE TRIGGER keep AFTER DELETE ON changes FOR EACH ROW EXECUTE FUNCTION keep_change()`)
	return err
}

// snapshot reads by a connection of its own, in one snapshot.
func snapshot(ctx context.Context, url string, read func(pgx.Tx) error) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // everything is read
	return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}, read)
}

func readPart(ctx context.Context, tx pgx.Tx, from map[storage.Slot]int64, prefix string) (check.Snapshot, error) {
	part := check.Snapshot{Shards: map[check.ShardKey]storage.Tally{}, Heads: map[storage.Slot]int64{}}
	var slot storage.Slot
	var next int64
	err := each(ctx, tx, `SELECT slot, next_offset FROM slots`, nil, []any{&slot, &next}, func() { part.Heads[slot] = next })
	if err != nil {
		return part, err
	}
	var log string
	if err := tx.QueryRow(ctx, "SELECT coalesce(to_regclass('all_changes')::TEXT, 'changes')").Scan(&log); err != nil {
		return part, err
	}
	slots, offsets := starts(part.Heads, from)
	var c check.Change
	err = each(ctx, tx, `SELECT slot, log_offset, video_id, user_id, previous, next, version, counter_slot
		FROM `+log+` JOIN unnest($1::INT8[], $2::INT8[]) AS s (slot, first) USING (slot)
		WHERE log_offset >= first ORDER BY slot, log_offset`, []any{slots, offsets},
		[]any{&c.Slot, &c.Offset, &c.Key.Video, &c.Key.User, &c.Previous, &c.Next, &c.Version, &c.CounterSlot},
		func() { part.Changes = append(part.Changes, c) })
	if err != nil {
		return part, err
	}
	var r check.Row
	err = each(ctx, tx, `SELECT slot, video_id, user_id, reaction, version, counter_slot
		FROM reactions WHERE left(video_id, length($1)) = $1`, []any{prefix},
		[]any{&r.Slot, &r.Key.Video, &r.Key.User, &r.Reaction, &r.Version, &r.CounterSlot},
		func() { part.Rows = append(part.Rows, r) })
	if err != nil {
		return part, err
	}
	var k check.ShardKey
	var tally storage.Tally
	err = each(ctx, tx, `SELECT video_id, counter_slot, likes, dislikes
		FROM counter_shards WHERE left(video_id, length($1)) = $1`, []any{prefix},
		[]any{&k.Video, &k.Slot, &tally.Likes, &tally.Dislikes},
		func() { part.Shards[k] = tally })
	return part, errors.Join(err, each(ctx, tx, `SELECT video_id, counter_slot FROM audits WHERE left(video_id, length($1)) = $1`, []any{prefix},
		[]any{&k.Video, &k.Slot}, func() { part.Repaired = append(part.Repaired, k) }))
}

// starts is where reading starts in every slot.
func starts(heads, from map[storage.Slot]int64) (slots, offsets []int64) {
	for slot := range heads {
		slots, offsets = append(slots, int64(slot)), append(offsets, from[slot])
	}
	return slots, offsets
}

// each scans every row of a query into the same variables.
func each(ctx context.Context, tx pgx.Tx, sql string, args, into []any, take func()) error {
	rows, _ := tx.Query(ctx, sql, args...) // ForEachRow returns the error
	_, err := pgx.ForEachRow(rows, into, func() error {
		take()
		return nil
	})
	return err
}
