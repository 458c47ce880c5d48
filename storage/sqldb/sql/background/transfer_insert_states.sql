-- Stores imported states of videos. A video that has a stored state keeps it.
-- Index: videos_pkey.
-- Most rows read: len($1).
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}videos (video_id, state, generation, updated_at)
SELECT q.video_id, q.state, 1, now() FROM unnest($1::TEXT[], $2::INT2[]) AS q (video_id, state)
    ON CONFLICT (video_id) DO NOTHING;
