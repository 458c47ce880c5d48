-- The state that a video is in. A statement of its own, so that it sees the row as it is after the wait.
-- Index: videos_pkey.
-- Regions: the primary.
SELECT state, generation FROM {{.Schema}}videos WHERE video_id = $1::TEXT FOR UPDATE;
