-- A video's counter shards on a hot standby, as of the last replayed heartbeat. The as-of is NULL unless the server is a standby whose heartbeat has the identity $2.
-- Index: counter_shards_pkey, videos_pkey, heartbeat_pkey, cursors_pkey.
-- Regions: all, by local replicas.
SELECT CASE WHEN pg_is_in_recovery() AND (SELECT i.identity FROM {{.Schema}}heartbeat AS i WHERE i.name = 'primary') = $2::TEXT
            THEN (SELECT h.beat_at FROM {{.Schema}}heartbeat AS h WHERE h.name = 'primary') END AS as_of, {{.ProjectedAsOf}},
       coalesce((SELECT v.state FROM {{.Schema}}videos AS v WHERE v.video_id = $1::TEXT), 1)::INT2, c.counter_slot, c.likes, c.dislikes, c.rev
  FROM (SELECT 1 AS present) AS one
  LEFT JOIN {{.Schema}}counter_shards AS c ON c.video_id = $1::TEXT;
