-- Up to $4 reactions to a video in each of the slots $2. In the first of these slots, the list starts after the user $3.
-- Index: reactions_pkey.
-- Regions accessed: all.
SELECT r.slot, r.video_id, r.user_id, r.reaction, r.version, r.updated_at
  FROM unnest($2::INT8[]) WITH ORDINALITY AS q (slot, place),
       LATERAL (SELECT slot, video_id, user_id, reaction, version, updated_at FROM {{.Schema}}reactions
                 WHERE slot = q.slot AND video_id = $1::TEXT AND user_id > CASE WHEN q.place = 1 THEN $3::TEXT ELSE '' END AND reaction <> 0
                 ORDER BY user_id LIMIT $4::INT8) AS r
 ORDER BY r.slot, r.user_id LIMIT $4::INT8;
