-- The counter shards of many videos in one snapshot of a hot standby. The as-of is NULL unless the server is a standby whose heartbeat has the identity $2.
-- Index: counter_shards_pkey, videos_pkey, heartbeat_pkey, cursors_pkey.
-- Most rows read: 257 * len($1) + 256 + 2.
-- Regions accessed: all, by local replicas.
SELECT CASE WHEN pg_is_in_recovery() AND (SELECT i.identity FROM {{.Schema}}heartbeat AS i WHERE i.name = 'primary') = $2::TEXT
            THEN (SELECT h.beat_at FROM {{.Schema}}heartbeat AS h WHERE h.name = 'primary') END AS as_of, {{.ProjectedAsOf}},
       q.place, coalesce(v.state, 1)::INT2, c.counter_slot, c.likes, c.dislikes, c.rev
  FROM unnest($1::TEXT[]) WITH ORDINALITY AS q (video_id, place)
  LEFT JOIN {{.Schema}}videos AS v ON v.video_id = q.video_id
  LEFT JOIN {{.Schema}}counter_shards AS c ON c.video_id = q.video_id;
