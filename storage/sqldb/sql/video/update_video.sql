-- Sets the state of a locked video.
-- Index: videos_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
UPDATE {{.Schema}}videos SET state = $2::INT2, generation = generation + 1, updated_at = now() WHERE video_id = $1::TEXT AND state <> $2::INT2;
