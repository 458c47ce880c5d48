-- The next $2 videos with a stored state, starting at the id $1.
-- Index: videos_pkey.
-- Most rows read: $2.
-- Regions accessed: the local replica.
SELECT video_id, state, updated_at FROM {{.Schema}}videos WHERE video_id >= $1::TEXT ORDER BY video_id LIMIT $2::INT8;
