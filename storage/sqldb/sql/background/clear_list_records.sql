-- The next $5 records of the clear $1 after the position ($2, $3), up to and including the user $4.
-- Index: likewise_cleared_reactions_pkey.
-- Most rows read: $5.
-- Regions accessed: all.
SELECT slot, video_id, user_id, reaction, version, updated_at FROM {{.Schema}}likewise_cleared_reactions
 WHERE started_at = $1::TIMESTAMPTZ AND (user_id, video_id) > ($2::TEXT, $3::TEXT) AND user_id <= $4::TEXT
 ORDER BY user_id, video_id LIMIT $5::INT8;
