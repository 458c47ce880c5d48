-- The videos of the next $3 reactions in the slot $2, after the video $1.
-- Index: reactions_pkey.
-- Most rows read: $3.
-- Regions accessed: the slot's.
SELECT video_id FROM {{.Schema}}reactions WHERE slot = $2::INT8 AND video_id > $1::TEXT ORDER BY video_id LIMIT $3::INT8;
