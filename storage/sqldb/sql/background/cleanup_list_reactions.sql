-- The next users after $3 with a reaction or a tombstone for a video in one slot.
-- Index: reactions_pkey.
-- Most rows read: $4.
-- Regions accessed: the slot's.
SELECT user_id, reaction FROM {{.Schema}}reactions WHERE slot = $1::INT8 AND video_id = $2::TEXT AND user_id > $3::TEXT ORDER BY user_id LIMIT $4::INT8;
