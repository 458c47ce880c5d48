-- The users of the next 10,000 changes after a position.
-- Index: changes_pkey.
-- Most rows read: 10000.
-- Regions accessed: all.
SELECT slot, user_id, log_offset FROM {{.Schema}}changes WHERE (slot, log_offset) > ($1::INT8, $2::INT8) ORDER BY slot, log_offset LIMIT 10000;
