-- Runs read_page_reactions on a hot standby. The time is NULL unless the server is a standby whose heartbeat has the identity $4.
-- Index: reactions_pkey, heartbeat_pkey.
-- Most rows read: len($1) + 1.
-- Regions accessed: the local replica.
SELECT (SELECT h.beat_at FROM {{.Schema}}heartbeat AS h WHERE h.name = 'primary' AND h.identity = $4::TEXT AND pg_is_in_recovery()) AS snapshot_time,
       f.place, f.reaction, f.version, f.written_at
  FROM ({{.Include "read/read_page_reactions.sql"}}) AS f;
