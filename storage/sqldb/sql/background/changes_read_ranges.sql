-- The changes in the given ranges of the log, in the order of each slot's offsets. No range reaches beyond a committed head.
-- Index: changes_pkey.
-- Most rows read: sum($3) - sum($2) + len($1).
-- Regions accessed: all, by local replicas.
SELECT c.slot, c.log_offset, c.attempt_id, c.video_id, c.user_id, c.previous, c.next, c.version, c.changed_at, coalesce(c.cause, 0)
  FROM unnest($1::INT8[], $2::INT8[], $3::INT8[]) WITH ORDINALITY AS q (slot, first_offset, next_offset, place)
 INNER {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = q.slot AND c.log_offset >= q.first_offset AND c.log_offset < q.next_offset
 ORDER BY q.place, c.log_offset;
