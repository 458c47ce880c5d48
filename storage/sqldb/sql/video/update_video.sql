-- Sets the state of a locked video, with the number that advance_video_sequence has reserved.
-- Index: videos_pkey, likewise_video_sequence_pkey.
-- Most rows read: 2.
-- Regions accessed: the primary.
UPDATE {{.Schema}}videos
   SET state = $2::INT2, generation = generation + 1, updated_at = now(),
       sequence_number = (SELECT next_number - 1 FROM {{.Schema}}likewise_video_sequence WHERE id = 1)
 WHERE video_id = $1::TEXT AND state <> $2::INT2;
