-- Stores imported states of videos, with the numbers that advance_video_sequence has reserved. A video that has a stored state keeps it.
-- Index: videos_pkey, likewise_video_sequence_pkey.
-- Most rows read: len($1) + 1.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}videos (video_id, state, generation, updated_at, sequence_number)
SELECT q.video_id, q.state, 1, now(), (SELECT next_number FROM {{.Schema}}likewise_video_sequence WHERE id = 1) - q.place
  FROM unnest($1::TEXT[], $2::INT2[]) WITH ORDINALITY AS q (video_id, state, place)
    ON CONFLICT (video_id) DO NOTHING;
