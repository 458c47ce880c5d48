-- Reserves $1 sequence numbers for changes of states. A transaction sends this statement before it locks a video.
-- Index: likewise_video_sequence_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
UPDATE {{.Schema}}likewise_video_sequence SET next_number = next_number + $1::INT8 WHERE id = 1;
