-- The next $5 reactions after the position ($1, $2, $3), up to and including the user $4.
-- Index: reactions_by_user.
-- Most rows read: $5.
-- Regions accessed: all.
SELECT slot, video_id, user_id, reaction, version, updated_at FROM {{.Schema}}reactions
 WHERE (user_id, updated_at, video_id) > ($1::TEXT, $2::TIMESTAMPTZ, $3::TEXT) AND user_id <= $4::TEXT AND reaction <> 0 AND user_id <> ''
 ORDER BY user_id, updated_at, video_id LIMIT $5::INT8;
