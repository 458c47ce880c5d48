-- The users of the next 10,000 idempotency records after a slot and a user.
-- Index: idempotency_pkey.
-- Most rows read: 10000.
-- Regions accessed: all.
SELECT slot, user_id, 0::INT8 FROM {{.Schema}}idempotency WHERE (slot, user_id) > ($1::INT8, $2::TEXT) ORDER BY slot, user_id LIMIT 10000;
