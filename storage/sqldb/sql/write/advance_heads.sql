-- Moves the heads from the offsets $2 to the offsets $3. A head that moved since it was locked becomes NULL. That is an error (23502), and nothing commits.
-- The statement has no join, so that no plan can read heads that other transactions have locked.
-- Index: slots_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
UPDATE {{.Schema}}slots
   SET next_offset = CASE WHEN next_offset = ($2::INT8[])[array_position($1::INT8[], slot)] THEN ($3::INT8[])[array_position($1::INT8[], slot)] END
 WHERE {{.Home ""}}slot = ANY ($1::INT8[]);
