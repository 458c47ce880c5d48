-- The videos of the next $3 counter shards in the slots $2, after the video $1. "+ 0" keeps the scan in key order.
-- Index: counter_shards_pkey.
-- Most rows read: $3 * 256 / len($2).
-- Regions accessed: all.
SELECT video_id FROM {{.Schema}}counter_shards WHERE video_id > $1::TEXT AND counter_slot + 0 = ANY ($2::INT8[]) ORDER BY video_id LIMIT $3::INT8;
