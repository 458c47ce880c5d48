-- Up to $3 clears that started at the time $1 or earlier, and less than $2 seconds ago, newest first.
-- Index: likewise_clears_pkey.
-- Most rows read: $3.
-- Regions accessed: the local replica.
SELECT started_at, description FROM {{.Schema}}likewise_clears
 WHERE started_at <= $1::TIMESTAMPTZ AND started_at > now() - $2::FLOAT8 * INTERVAL '1 second' ORDER BY started_at DESC LIMIT $3::INT8;
