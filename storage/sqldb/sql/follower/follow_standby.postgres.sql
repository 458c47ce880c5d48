-- Reads a standby's recovery state, pause state and heartbeat. The last column is true if the heartbeat's identity differs from $1.
-- It is also true in a copy of the database, which has the original's heartbeat. A standby shares all of the identity but its first part, the start time.
-- Index: heartbeat_pkey.
-- Most rows read: 2.
-- Regions accessed: the local replica.
SELECT pg_is_in_recovery(), CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END,
       (SELECT h.beat_at FROM {{.Schema}}heartbeat AS h WHERE h.name = 'primary'),
       EXISTS (SELECT 1 FROM {{.Schema}}heartbeat AS i WHERE i.name = 'primary' AND i.identity <> $1::TEXT)
           OR coalesce(substring({{.Identity}} FROM ':.*') <> substring($1::TEXT FROM ':.*'), false);
