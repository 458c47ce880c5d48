-- A slot's first idempotency record to expire from the time $2: how many seconds ago it expired, minus $3.
-- Index: idempotency_by_expiry.
-- Most rows read: 1.
-- Regions accessed: the slot's.
SELECT slot, extract(epoch FROM now() - expires_at)::FLOAT8 - $3::FLOAT8, 0::INT8 FROM {{.Schema}}idempotency
 WHERE slot = $1::INT8 AND key <> '' AND expires_at >= $2::TIMESTAMPTZ ORDER BY expires_at LIMIT 1;
