-- Deletes the given records of the clear $1. A record stays if the clear has replaced the record meanwhile.
-- Index: likewise_cleared_reactions_pkey.
-- Most rows read: len($2).
-- Regions accessed: all.
DELETE FROM {{.Schema}}likewise_cleared_reactions AS c USING unnest($2::TEXT[], $3::TEXT[], $4::INT8[]) AS u (user_id, video_id, version)
 WHERE c.started_at = $1::TIMESTAMPTZ AND c.user_id = u.user_id AND c.video_id = u.video_id AND c.version = u.version;
