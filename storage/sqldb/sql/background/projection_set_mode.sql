-- Stores the counting mode of a slot whose head and cursor are locked. The counter shards must include all changes before the head $3.
-- Index: slots_pkey, cursors_pkey.
-- Most rows read: 2.
-- Regions accessed: the slot's.
WITH head AS (UPDATE {{.Schema}}slots SET counts_async = $2::BOOL WHERE slot = $1::INT8 RETURNING 1)
UPDATE {{.Schema}}cursors
   SET next_offset = $3::INT8, as_of = CASE WHEN $2::BOOL THEN now() ELSE 'infinity'::TIMESTAMPTZ END, updated_at = now()
 WHERE name = 'counts' AND slot = $1::INT8;
