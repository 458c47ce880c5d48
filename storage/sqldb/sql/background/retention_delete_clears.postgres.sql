-- Deletes up to $2 clears that started at least $1 seconds ago.
-- Index: likewise_clears_pkey.
-- Most rows read: 2 * $2.
-- Regions accessed: the primary.
DELETE FROM {{.Schema}}likewise_clears WHERE ctid = ANY (ARRAY(
  SELECT ctid FROM {{.Schema}}likewise_clears WHERE started_at <= now() - $1::FLOAT8 * INTERVAL '1 second' ORDER BY started_at LIMIT $2::INT8))
RETURNING 1;
