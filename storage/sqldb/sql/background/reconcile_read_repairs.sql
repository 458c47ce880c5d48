-- The number of the newest audit record of each counter shard of a video.
-- Index: audits_pkey.
-- Most rows read: video_repairs.
-- Regions accessed: all.
SELECT counter_slot, max(repair) FROM {{.Schema}}audits WHERE video_id = $1::TEXT GROUP BY counter_slot;
