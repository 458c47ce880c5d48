-- Deletes a slot's changes from the offset $2 up to, and without, $3, and moves the cursor. $2 must be the start of the log, so that the log keeps no gap.
-- The cursor's as_of is the time of the newest deleted change. It tells the change stream from when the log is complete. A later offset may have an earlier time.
-- Index: changes_pkey, cursors_pkey.
-- Most rows read: $3 - $2 + 1.
-- Regions accessed: the slot's.
WITH deleted AS (
  DELETE FROM {{.Schema}}changes WHERE slot = $1::INT8 AND log_offset >= $2::INT8 AND log_offset < $3::INT8 RETURNING log_offset, changed_at),
moved AS (
  INSERT INTO {{.Schema}}cursors (name, slot, next_offset, as_of, updated_at)
  SELECT 'sweep_changes', $1::INT8, max(log_offset) + 1, max(changed_at), now() FROM deleted HAVING count(*) > 0
      ON CONFLICT (name, slot) DO UPDATE SET next_offset = excluded.next_offset, as_of = greatest(cursors.as_of, excluded.as_of), updated_at = now() RETURNING 1)
SELECT count(*) FROM deleted;
