-- Deletes the given records. A record stays if its clear has replaced the record meanwhile.
-- $1 repeats the clear's start for each record. With a single value, the planner could choose to read all records of the clear.
-- Index: likewise_cleared_reactions_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
DELETE FROM {{.Schema}}likewise_cleared_reactions AS c
 USING unnest($1::TIMESTAMPTZ[], $2::TEXT[], $3::TEXT[], $4::INT8[], $5::INT8[]) AS u (started_at, user_id, video_id, slot, version)
 WHERE c.started_at = u.started_at AND c.user_id = u.user_id AND c.video_id = u.video_id AND c.slot = u.slot AND c.version = u.version;
