-- The number of the newest audit record of a counter shard.
-- Index: audits_pkey.
-- Most rows read: 1.
-- Regions accessed: the counter shard's.
SELECT repair FROM {{.Schema}}audits WHERE video_id = $1::TEXT AND counter_slot = $2::INT8 ORDER BY repair DESC LIMIT 1;
