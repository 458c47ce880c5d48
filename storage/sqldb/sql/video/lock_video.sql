-- Locks a video and reads its state. It is a separate statement, so that it sees the row as it is after a lock wait.
-- Index: videos_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
SELECT state, generation FROM {{.Schema}}videos WHERE video_id = $1::TEXT FOR UPDATE;
