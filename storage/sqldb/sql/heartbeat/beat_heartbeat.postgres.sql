-- Writes a heartbeat if the last one is older than 400 ms. Returns the primary's clock and the previous heartbeat.
-- After waiting for a concurrent heartbeat, the statement checks the age again. now() is taken before the statement's commit record, and the heartbeat never goes back.
-- Index: heartbeat_pkey.
-- Most rows read: 3.
-- Regions accessed: the primary.
WITH beaten AS (
    INSERT INTO {{.Schema}}heartbeat AS h (name, beat_at, identity)
    SELECT 'primary', now(), {{.Identity}}
     WHERE NOT EXISTS (SELECT 1 FROM {{.Schema}}heartbeat AS l WHERE l.name = 'primary' AND l.beat_at > now() - INTERVAL '400 milliseconds')
        ON CONFLICT (name) DO UPDATE SET beat_at = excluded.beat_at, identity = excluded.identity WHERE h.beat_at <= excluded.beat_at - INTERVAL '400 milliseconds'
)
SELECT clock_timestamp(), (SELECT l.beat_at FROM {{.Schema}}heartbeat AS l WHERE l.name = 'primary');
