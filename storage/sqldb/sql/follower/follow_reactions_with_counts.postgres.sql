-- Runs read_reactions_with_counts on a hot standby. The time is NULL unless the server is a standby whose heartbeat has the identity $5.
-- Index: reactions_pkey, cursors_pkey, counter_shards_pkey, changes_pkey, heartbeat_pkey.
-- Most rows read: (259 + min($4, backlog)) * len($1) + 256 + 1.
-- Regions accessed: the local replica.
SELECT (SELECT h.beat_at FROM {{.Schema}}heartbeat AS h WHERE h.name = 'primary' AND h.identity = $5::TEXT AND pg_is_in_recovery()) AS snapshot_time,
       f.place, f.reaction, f.version, f.projected_as_of, f.likes, f.dislikes, f.counted
  FROM ({{.Include "read/read_reactions_with_counts.sql"}}) AS f;
