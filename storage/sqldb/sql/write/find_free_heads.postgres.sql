-- The slots among $1 whose heads are not locked. Sent after a batch's lock timeout, because the error does not say which head was locked.
-- Index: slots_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
SELECT slot FROM {{.Schema}}slots WHERE slot = ANY ($1::INT8[]) FOR UPDATE SKIP LOCKED;
