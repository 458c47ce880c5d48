-- A user's reactions to many videos, on the primary. If counts as of $3 may lack a reaction, the row also has the stored counts and their as-of. A write commits less than 10 s after its updated_at.
-- The last column is as in read_reply_counts: the reaction that the stored counts include, NULL for the current one, or -1 if the backlog exceeds $5.
-- Index: reactions_pkey, cursors_pkey, counter_shards_pkey, changes_pkey.
-- Regions accessed: all.
SELECT coalesce(r.reaction, 0)::INT2, coalesce(r.version, 0)::INT8, CASE WHEN own.recent THEN least(now(), {{.ProjectedAsOf}}) END, stored.likes, stored.dislikes,
       CASE WHEN own.recent THEN (
         SELECT CASE WHEN (SELECT true FROM {{.Schema}}changes AS e WHERE e.slot = k.slot AND e.log_offset = k.next_offset + $5::INT8) THEN -1 ELSE (
                  SELECT c.previous FROM {{.Schema}}changes AS c
                   WHERE c.slot = k.slot AND c.log_offset >= k.next_offset AND c.video_id = q.video_id AND c.user_id = $4::TEXT ORDER BY c.log_offset LIMIT 1) END
           FROM {{.Schema}}cursors AS k WHERE k.name = 'counts' AND k.slot = q.slot AND k.as_of < 'infinity') END::INT2
  FROM unnest($1::INT8[], $2::TEXT[], $3::TIMESTAMPTZ[]) WITH ORDINALITY AS q (slot, video_id, as_of, place)
  LEFT {{.Lookup}}JOIN {{.Schema}}reactions AS r ON r.slot = q.slot AND r.video_id = q.video_id AND r.user_id = $4::TEXT,
       LATERAL (SELECT r.updated_at + INTERVAL '10 seconds' > q.as_of AS recent) AS own,
       LATERAL (SELECT coalesce(sum(s.likes), 0)::INT8 AS likes, coalesce(sum(s.dislikes), 0)::INT8 AS dislikes
                  FROM {{.Schema}}counter_shards AS s WHERE own.recent AND s.video_id = q.video_id) AS stored
 ORDER BY q.place;
