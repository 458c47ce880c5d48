-- Rewrites the locked heads unchanged, for the lookup of an unknown outcome. The write conflict keeps the lookup and the original attempt from committing concurrently.
-- Index: slots_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
UPDATE {{.Schema}}slots SET next_offset = next_offset WHERE {{.Home ""}}slot = ANY ($1::INT8[]);
