-- Locks the projector's cursors in slot order. The lock order is heads, cursors, counter shards.
-- Index: cursors_pkey.
-- Most rows read: 256.
-- Regions accessed: the slot's.
SELECT next_offset FROM {{.Schema}}cursors WHERE name = 'counts' AND slot = ANY ($1::INT8[]) ORDER BY slot FOR UPDATE;
