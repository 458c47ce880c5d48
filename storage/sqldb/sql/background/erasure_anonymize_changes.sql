-- Replaces the ids $4 in a range of a slot's log. The pseudonym depends on the user's salt in $5 and on the video. A key that has a reaction again keeps its changes.
-- IS TRUE makes PostgreSQL hash the ids instead of joining them.
-- Index: changes_pkey, reactions_pkey.
-- Regions accessed: the slot's.
UPDATE {{.Schema}}changes AS c SET user_id = '!erased-' || md5(($5::TEXT[])[array_position($4::TEXT[], c.user_id)] || c.video_id)
 WHERE c.slot = $1::INT8 AND c.log_offset >= $2::INT8 AND c.log_offset < $3::INT8 AND (c.user_id IN (SELECT unnest($4::TEXT[]))) IS TRUE
   AND coalesce((SELECT r.reaction FROM {{.Schema}}reactions AS r WHERE r.slot = c.slot AND r.video_id = c.video_id AND r.user_id = c.user_id), 0) = 0;
