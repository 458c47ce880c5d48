-- The next users after $3 with a reaction to a video in one slot.
-- Index: reactions_pkey.
-- Most rows read: $4 + video_tombstones.
-- Regions accessed: the slot's.
SELECT user_id FROM {{.Schema}}reactions WHERE slot = $1::INT8 AND video_id = $2::TEXT AND user_id > $3::TEXT AND reaction <> 0 ORDER BY user_id LIMIT $4::INT8;
