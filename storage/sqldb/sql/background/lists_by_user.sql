-- Up to $4 reactions of a user, newest first, after the position ($2, $3).
-- Index: reactions_by_user.
-- Most rows read: $4.
-- Regions accessed: all.
SELECT slot, video_id, user_id, reaction, version, updated_at FROM {{.Schema}}reactions
 WHERE user_id = $1::TEXT AND reaction <> 0 AND user_id <> '' AND (updated_at, video_id) < ($2::TIMESTAMPTZ, $3::TEXT)
 ORDER BY updated_at DESC, video_id DESC LIMIT $4::INT8;
