-- Runs moderation_sum_shards on a hot standby. It returns no row unless the server is a standby whose heartbeat has reached the time $3, and has the identity $4.
-- Index: counter_shards_pkey, videos_pkey, cursors_pkey, heartbeat_pkey.
-- Most rows read: 20000 + 2 * 256 + 1.
-- Regions accessed: the local replica.
SELECT least(h.beat_at, {{.ProjectedAsOf}}), f.video_id, f.likes, f.dislikes, f.state
  FROM {{.Schema}}heartbeat AS h LEFT JOIN ({{.Include "background/moderation_sum_shards.sql"}}) AS f ON true
 WHERE h.name = 'primary' AND h.beat_at >= $3::TIMESTAMPTZ AND h.identity = $4::TEXT AND pg_is_in_recovery()
 ORDER BY f.video_id;
