-- The first statement of every write transaction, alone: a statement that both waits for a lock and reads rows would see them as they were before the wait.
-- Index: slots_pkey.
-- Regions: the slot's.
SELECT slot, next_offset, counts_async FROM {{.Schema}}slots WHERE {{.Home ""}}slot = ANY ($1::INT8[]) ORDER BY slot FOR UPDATE;
