-- How a hot standby is: whether it is one, whether it was told to replay nothing more, the primary's clock that it has replayed, and whether its heartbeat has another identity than $1.
-- Index: heartbeat_pkey.
-- Regions: the local replica.
SELECT pg_is_in_recovery(), CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END,
       (SELECT h.beat_at FROM {{.Schema}}heartbeat AS h WHERE h.name = 'primary'),
       EXISTS (SELECT 1 FROM {{.Schema}}heartbeat AS i WHERE i.name = 'primary' AND i.identity <> $1::TEXT);
