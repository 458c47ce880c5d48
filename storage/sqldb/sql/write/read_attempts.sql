-- The id of the attempt that wrote the change at each given offset.
-- Index: changes_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
SELECT c.slot, c.attempt_id
  FROM unnest($1::INT8[], $2::INT8[]) AS q (slot, log_offset)
 INNER {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = q.slot AND c.log_offset = q.log_offset;
