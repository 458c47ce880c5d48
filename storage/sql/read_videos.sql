-- The states of the batch's videos. Rows come back only for videos whose state somebody set.
-- Index: videos_pkey.
-- Regions: the local replica.
SELECT video_id, state, generation FROM {{.Schema}}videos WHERE video_id = ANY ($1::TEXT[]);
