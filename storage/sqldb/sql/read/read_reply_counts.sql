-- Sent after COMMIT, for the writes to asynchronous slots. One row for each key: the counts' as-of, the video's stored counts if $6 asks for them, and the reaction that the stored counts include.
-- The last column is NULL if the key has no change between the cursor and the committed head. It is -1 if the search would read more than $7 changes; the search then has a NULL slot and reads nothing.
-- OFFSET 0 makes PostgreSQL sum the counter shards once for each key, not once for each change.
-- Index: cursors_pkey, cursors_async, counter_shards_pkey, changes_pkey.
-- Most rows read: (257 + min($7, backlog)) * len($1) + 256.
-- Regions accessed: all.
SELECT DISTINCT ON (q.place) least(now(), {{.ProjectedAsOf}}), q.likes, q.dislikes,
       CASE WHEN q.next_offset - greatest(k.next_offset, q.first_offset) > $7::INT8 THEN -1 ELSE c.previous END::INT2
  FROM (SELECT slot, video_id, user_id, first_offset, next_offset, with_counts, place, stored.likes, stored.dislikes
          FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[], $4::INT8[], $5::INT8[], $6::BOOL[]) WITH ORDINALITY AS q (slot, video_id, user_id, first_offset, next_offset, with_counts, place),
               LATERAL (SELECT coalesce(sum(s.likes), 0)::INT8 AS likes, coalesce(sum(s.dislikes), 0)::INT8 AS dislikes
                          FROM {{.Schema}}counter_shards AS s WHERE q.with_counts AND s.video_id = q.video_id) AS stored OFFSET 0) AS q
  LEFT {{.Lookup}}JOIN {{.Schema}}cursors AS k ON k.name = 'counts' AND k.slot = q.slot
  LEFT {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = CASE WHEN q.next_offset - greatest(k.next_offset, q.first_offset) <= $7::INT8 THEN q.slot END
       AND c.log_offset >= greatest(k.next_offset, q.first_offset) AND c.log_offset < q.next_offset AND c.video_id = q.video_id AND c.user_id = q.user_id
 ORDER BY q.place, c.log_offset;
