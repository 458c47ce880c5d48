-- The last counter shard that the sweeper has scanned. No row means that the scan starts at the first shard.
-- Index: cursors_pkey.
-- Most rows read: 1.
-- Regions accessed: the slot's.
SELECT last_key, next_offset FROM {{.Schema}}cursors WHERE name = 'sweep_shards' AND slot = 0;
