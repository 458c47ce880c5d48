-- For each slot in $1 with an idempotency record: how many seconds ago its oldest record expired, minus $2.
-- Index: idempotency_by_expiry, cursors_pkey.
-- Regions accessed: the slot's.
SELECT q.slot, extract(epoch FROM now() - oldest.expires_at)::FLOAT8 - $2::FLOAT8
  FROM unnest($1::INT8[]) AS q (slot),
       LATERAL (SELECT expires_at FROM {{.Schema}}idempotency
                 WHERE slot = q.slot AND key <> '' AND expires_at >= {{.SweptTo "idempotency" "q.slot"}} ORDER BY expires_at LIMIT 1) AS oldest;
