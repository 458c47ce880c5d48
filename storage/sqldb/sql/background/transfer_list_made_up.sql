-- The next 10,000 reactions of made-up users, after the position ($1, $2, $3). All their ids are below $4.
-- Index: reactions_by_user.
-- Most rows read: 10000.
-- Regions accessed: all.
SELECT slot, video_id, user_id, reaction, version, updated_at FROM {{.Schema}}reactions
 WHERE (user_id, updated_at, video_id) > ($1::TEXT, $2::TIMESTAMPTZ, $3::TEXT) AND user_id < $4::TEXT AND reaction <> 0 AND user_id <> ''
 ORDER BY user_id, updated_at, video_id LIMIT 10000;
