-- The states of the batch's videos. A video has a row only if an administrator has set its state.
-- Index: videos_pkey.
-- Most rows read: len($1).
-- Regions accessed: the local replica.
SELECT video_id, state, generation FROM {{.Schema}}videos WHERE video_id = ANY ($1::TEXT[]);
