-- Locks the heads, as the first statement of every write transaction. It reads no other table, because a statement that waits for a lock sees other rows as they were before the wait.
-- now() is the start of the transaction, from which a new reaction row takes its version.
-- Index: slots_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
SELECT slot, next_offset, counts_async, now() FROM {{.Schema}}slots WHERE {{.Home ""}}slot = ANY ($1::INT8[]) ORDER BY slot FOR UPDATE;
