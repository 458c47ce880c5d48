-- Moves cursors from the offsets $2 to the offsets $3, and raises their as-of to $4. An as-of goes back only after the clock was set back.
-- A cursor that has moved or has become synchronous leaves fewer rows than $5. That is an error (22P02), and nothing commits.
-- Index: cursors_pkey.
-- Most rows read: 256.
-- Regions accessed: the slot's.
WITH updated AS (
  UPDATE {{.Schema}}cursors
     SET next_offset = ($3::INT8[])[array_position($1::INT8[], slot)], updated_at = now(),
         as_of = greatest(CASE WHEN as_of <= clock_timestamp() THEN as_of END, ($4::TIMESTAMPTZ[])[array_position($1::INT8[], slot)])
   WHERE name = 'counts' AND slot = ANY ($1::INT8[]) AND as_of < 'infinity' AND next_offset = ($2::INT8[])[array_position($1::INT8[], slot)]
  RETURNING 1)
SELECT (CASE WHEN count(*) = $5::INT8 THEN '1' ELSE 'another projector moved a cursor first' END)::INT8 FROM updated;
