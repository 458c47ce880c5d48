//go:build unguarded

package txn

import (
	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

const (
	unlockedHeadsSQL = `SELECT slot, next_offset, counts_async, now() FROM likewise.slots WHERE slot = ANY ($1::INT8[]) ORDER BY slot`

	// lockAndReadSQL is deliberately wrong, to prove that tests detect the bug. It locks and reads in one
	// statement, so at READ COMMITTED it returns rows from before its wait for the lock.
	lockAndReadSQL = `
SELECT s.slot, s.next_offset, r.video_id, r.user_id, r.reaction, r.version, r.counter_slot, now()
  FROM likewise.slots AS s
  LEFT JOIN (unnest($2::INT8[], $3::TEXT[], $4::TEXT[]) AS q (slot, video_id, user_id)
       INNER JOIN likewise.reactions AS r ON r.slot = q.slot AND r.video_id = q.video_id AND r.user_id = q.user_id) ON r.slot = s.slot
 WHERE s.slot = ANY ($1::INT8[]) ORDER BY s.slot FOR UPDATE OF s`

	unfencedInsertSQL = `
INSERT INTO likewise.reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at)
SELECT u.slot, u.video_id, u.user_id, u.reaction, u.version, u.counter_slot, coalesce(u.updated_at, now())
  FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[], $4::INT2[], $5::INT8[], $6::INT8[], $7::TIMESTAMPTZ[])
       AS u (slot, video_id, user_id, reaction, version, counter_slot, updated_at)
    ON CONFLICT (slot, video_id, user_id) DO UPDATE
   SET reaction = excluded.reaction, version = excluded.version, counter_slot = excluded.counter_slot, updated_at = excluded.updated_at`

	unfencedUpdateSQL = `
UPDATE likewise.reactions AS r
   SET reaction = u.reaction, version = u.version, counter_slot = u.counter_slot, updated_at = coalesce(u.updated_at, now())
  FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[], $4::INT2[], $5::INT8[], $6::INT8[], $7::INT8[], $9::TIMESTAMPTZ[])
       AS u (slot, video_id, user_id, reaction, version, counter_slot, version_read, updated_at)
 WHERE r.slot = u.slot AND r.video_id = u.video_id AND r.user_id = u.user_id AND $8::INT8 > 0`

	unfencedHeadsSQL = `
UPDATE likewise.slots AS s SET next_offset = greatest(s.next_offset, u.next_offset)
  FROM unnest($1::INT8[], $2::INT8[], $3::INT8[]) AS u (slot, offset_read, next_offset)
 WHERE s.slot = u.slot`
)

func (snap *snapshot) queueFirst(batch *pgx.Batch, texts sqldb.Statements, keys lookupKeys) {
	switch {
	case !guard.LockAlone:
		snap.queueLockAndRead(batch, texts, keys)
	case !guard.HeadLock:
		snap.queueHeads(batch, unlockedHeadsSQL, keys)
		snap.queueReads(batch, texts, keys)
	default:
		snap.queueHeads(batch, texts[sqldb.LockHeads], keys)
		snap.queueReads(batch, texts, keys)
	}
}

func (snap *snapshot) queueLockAndRead(batch *pgx.Batch, texts sqldb.Statements, keys lookupKeys) {
	if len(keys.records) > 0 {
		snap.queueRecordReads(batch, texts, keys)
	}

	var slot, offset int64
	var video, user *string
	var reaction *storage.Reaction
	var version, counterSlot *int64
	columns := []any{&slot, &offset, &video, &user, &reaction, &version, &counterSlot, &snap.began}

	batch.Queue(lockAndReadSQL, append([]any{keys.slots}, keyArgs(keys.keys)...)...).Query(sqldb.ForEach(columns, func() {
		snap.heads[storage.Slot(slot)] = offset
		if video != nil {
			snap.rows[key{storage.Slot(slot), storage.VideoID(*video), storage.UserID(*user)}] = &row{
				State:       storage.State{Reaction: *reaction, Version: *version},
				counterSlot: storage.Slot(*counterSlot),
				versionRead: *version,
			}
		}
	}))
}

// fenced returns the SQL of a write. While guard.Fences is off, the SQL omits its checks for concurrent
// changes, so that tests can prove the checks necessary.
func fenced(s sqldb.Statements, name sqldb.Statement) string {
	if guard.Fences {
		return s[name]
	}

	return map[sqldb.Statement]string{
		"insert_reactions": unfencedInsertSQL,
		"update_reactions": unfencedUpdateSQL,
		"insert_changes":   s["insert_changes"] + " ON CONFLICT (slot, log_offset) DO NOTHING",
		"advance_heads":    unfencedHeadsSQL,
	}[name]
}

// firstVersion returns the version of a new reaction row. If a test switches guard.ClockVersion off, the version is
// the next offset of the slot's change log. This deliberate bug lets a client count other users' writes.
func (snap *snapshot) firstVersion(slot storage.Slot) int64 {
	if !guard.ClockVersion {
		return snap.heads[slot]
	}
	return snap.began.UnixMicro()
}
