-- The slot $1, if it holds a row of a video.
-- Index: reactions_pkey.
-- Most rows read: 1.
-- Regions accessed: the slot's.
SELECT slot FROM {{.Schema}}reactions WHERE slot = $1::INT8 AND video_id = $2::TEXT LIMIT 1;
