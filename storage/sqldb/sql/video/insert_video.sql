-- Inserts a row for lock_video to lock, unless the new state $2 is active. A video without a row is active already.
-- Index: videos_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}videos (video_id, state, generation, updated_at)
SELECT $1::TEXT, 1, 0, now() WHERE $2::INT2 <> 1
    ON CONFLICT (video_id) DO NOTHING;
