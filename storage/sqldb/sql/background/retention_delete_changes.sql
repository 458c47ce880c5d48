-- Deletes the changes between the offsets $2 and $3, which are the start of a slot's log, and moves the cursor.
-- The cursor's as_of is the time of the newest deleted change. It tells the change stream from when the log is complete.
-- Index: changes_pkey, cursors_pkey.
-- Most rows read: $3 - $2 + 1.
-- Regions accessed: the slot's.
WITH deleted AS (
  DELETE FROM {{.Schema}}changes WHERE slot = $1::INT8 AND log_offset >= $2::INT8 AND log_offset < $3::INT8 RETURNING log_offset, changed_at),
moved AS (
  INSERT INTO {{.Schema}}cursors (name, slot, next_offset, as_of, updated_at)
  SELECT 'sweep_changes', $1::INT8, max(log_offset) + 1, max(changed_at), now() FROM deleted HAVING count(*) > 0
      ON CONFLICT (name, slot) DO UPDATE SET next_offset = excluded.next_offset, as_of = excluded.as_of, updated_at = now() RETURNING 1)
SELECT count(*) FROM deleted;
