-- A video's counter shards.
-- Index: counter_shards_pkey.
-- Most rows read: 256.
-- Regions accessed: all.
SELECT counter_slot, likes, dislikes FROM {{.Schema}}counter_shards WHERE video_id = $1::TEXT;
