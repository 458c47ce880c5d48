-- Reactions with their videos' stored counts and the counts' as-of, in one snapshot.
-- The last column is as in read_reply_counts. It is -1 if the key has no change among the first $4 uncounted changes of its slot, and more changes follow.
-- OFFSET 0 makes PostgreSQL sum the counter shards once for each key, not once for each change.
-- Index: reactions_pkey, cursors_pkey, cursors_async, counter_shards_pkey, changes_pkey.
-- Most rows read: (259 + min($4, backlog)) * len($1) + 256.
-- Regions accessed: all.
SELECT DISTINCT ON (q.place) q.place, coalesce(r.reaction, 0)::INT2 AS reaction, coalesce(r.version, 0)::INT8 AS version,
       now() AS snapshot_time, {{.ProjectedAsOf}} AS projected_as_of, q.likes, q.dislikes,
       coalesce(c.previous, CASE WHEN beyond.slot IS NOT NULL THEN -1 END)::INT2 AS counted
  FROM (SELECT slot, video_id, user_id, place, stored.likes, stored.dislikes
          FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[]) WITH ORDINALITY AS q (slot, video_id, user_id, place),
               LATERAL (SELECT coalesce(sum(s.likes), 0)::INT8 AS likes, coalesce(sum(s.dislikes), 0)::INT8 AS dislikes
                          FROM {{.Schema}}counter_shards AS s WHERE s.video_id = q.video_id) AS stored OFFSET 0) AS q
  LEFT {{.Lookup}}JOIN {{.Schema}}reactions AS r ON r.slot = q.slot AND r.video_id = q.video_id AND r.user_id = q.user_id
  LEFT {{.Lookup}}JOIN {{.Schema}}cursors AS k ON k.name = 'counts' AND k.slot = q.slot AND k.as_of < 'infinity'
  LEFT {{.Lookup}}JOIN {{.Schema}}changes AS beyond ON beyond.slot = k.slot AND beyond.log_offset = k.next_offset + $4::INT8
  LEFT {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = k.slot AND c.log_offset >= k.next_offset AND c.log_offset < k.next_offset + $4::INT8
       AND c.video_id = q.video_id AND c.user_id = q.user_id
 ORDER BY q.place, c.log_offset;
