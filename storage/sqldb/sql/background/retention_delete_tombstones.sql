-- Deletes up to $4 tombstones between the times $2 and $3, and moves the cursor. The slot's head must be locked.
-- A tombstone stays until its undo is projected, because a write's reply assumes that a key without a row has no uncounted change. An undo commits less than 10 s after its updated_at.
-- The statement checks the projector's cursor again, because the slot may have become asynchronous since the sweeper read $3.
-- Index: reactions_tombstones, reactions_pkey, cursors_pkey, slots_pkey.
-- Most rows read: 2 * $4 + 3.
-- Regions accessed: the slot's.
WITH deleted AS (
  DELETE FROM {{.Schema}}reactions WHERE reaction <= 0 AND EXISTS (SELECT 1 FROM {{.Schema}}slots WHERE slot = $1::INT8)
     AND NOT EXISTS (SELECT 1 FROM {{.Schema}}cursors WHERE name = 'counts' AND slot = $1::INT8 AND as_of < $3::TIMESTAMPTZ + INTERVAL '10 seconds')
     AND {{.AmongRows "slot, video_id, user_id"}} FROM {{.Schema}}reactions
     WHERE slot = $1::INT8 AND reaction = 0 AND updated_at >= $2::TIMESTAMPTZ AND updated_at <= $3::TIMESTAMPTZ ORDER BY updated_at LIMIT $4::INT8))
  RETURNING updated_at),
moved AS (
  INSERT INTO {{.Schema}}cursors (name, slot, next_offset, as_of, updated_at)
  SELECT 'sweep_tombstones', $1::INT8, 1, max(updated_at), now() FROM deleted HAVING count(*) > 0
      ON CONFLICT (name, slot) DO UPDATE SET as_of = excluded.as_of, updated_at = now() RETURNING 1)
SELECT count(*) FROM deleted;
