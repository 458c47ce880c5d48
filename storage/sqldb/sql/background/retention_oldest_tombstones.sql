-- For each slot in $1 with a tombstone: how many seconds ago its oldest tombstone reached the age of $2 seconds.
-- Index: reactions_tombstones, cursors_pkey.
-- Regions accessed: the slot's.
SELECT q.slot, extract(epoch FROM now() - oldest.updated_at)::FLOAT8 - $2::FLOAT8
  FROM unnest($1::INT8[]) AS q (slot),
       LATERAL (SELECT updated_at FROM {{.Schema}}reactions
                 WHERE slot = q.slot AND reaction = 0 AND updated_at >= {{.SweptTo "tombstones" "q.slot"}} ORDER BY updated_at LIMIT 1) AS oldest;
