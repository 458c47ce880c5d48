-- Deletes up to $3 changes that are older than $2 seconds from the start of a slot's log, and moves the cursor. The log keeps no gap.
-- The cursor's as_of is the time of the newest deleted change. It tells the change stream from when the log is complete.
-- Index: changes_pkey, cursors_pkey, slots_pkey.
-- Regions accessed: the slot's.
WITH due AS (
  SELECT min(log_offset) AS first_offset,
         coalesce(min(log_offset) FILTER (WHERE changed_at > now() - $2::FLOAT8 * INTERVAL '1 second'), max(log_offset) + 1) AS next_offset
    FROM (SELECT log_offset, changed_at FROM {{.Schema}}changes
           WHERE slot = $1::INT8 AND log_offset >= {{.LogStart "$1::INT8"}} AND log_offset < {{.LogNeeded "$1::INT8"}}
           ORDER BY log_offset LIMIT $3::INT8) AS oldest),
deleted AS (
  DELETE FROM {{.Schema}}changes
   WHERE slot = $1::INT8 AND log_offset >= (SELECT first_offset FROM due) AND log_offset < (SELECT next_offset FROM due) RETURNING log_offset, changed_at),
moved AS (
  INSERT INTO {{.Schema}}cursors (name, slot, next_offset, as_of, updated_at)
  SELECT 'sweep_changes', $1::INT8, max(log_offset) + 1, max(changed_at), now() FROM deleted HAVING count(*) > 0
      ON CONFLICT (name, slot) DO UPDATE SET next_offset = excluded.next_offset, as_of = excluded.as_of, updated_at = now() RETURNING 1)
SELECT count(*) FROM deleted;
