-- A user's recent reactions with their videos' stored counts and the counts' as-of, in one snapshot on the primary.
-- The last column is as in read_reply_counts: the reaction that the stored counts include, NULL for the current one, or -1 if the backlog exceeds $4.
-- Index: reactions_pkey, cursors_pkey, counter_shards_pkey, changes_pkey.
-- Regions accessed: all.
SELECT coalesce(r.reaction, 0)::INT2, coalesce(r.version, 0)::INT8, least(now(), {{.ProjectedAsOf}}), stored.likes, stored.dislikes,
       (SELECT CASE WHEN (SELECT true FROM {{.Schema}}changes AS e WHERE e.slot = k.slot AND e.log_offset = k.next_offset + $4::INT8) THEN -1 ELSE (
                 SELECT c.previous FROM {{.Schema}}changes AS c
                  WHERE c.slot = k.slot AND c.log_offset >= k.next_offset AND c.video_id = q.video_id AND c.user_id = $3::TEXT ORDER BY c.log_offset LIMIT 1) END
          FROM {{.Schema}}cursors AS k WHERE k.name = 'counts' AND k.slot = q.slot AND k.as_of < 'infinity')::INT2
  FROM unnest($1::INT8[], $2::TEXT[]) WITH ORDINALITY AS q (slot, video_id, place)
  LEFT {{.Lookup}}JOIN {{.Schema}}reactions AS r ON r.slot = q.slot AND r.video_id = q.video_id AND r.user_id = $3::TEXT,
       LATERAL (SELECT coalesce(sum(s.likes), 0)::INT8 AS likes, coalesce(sum(s.dislikes), 0)::INT8 AS dislikes
                  FROM {{.Schema}}counter_shards AS s WHERE s.video_id = q.video_id) AS stored
 ORDER BY q.place;
