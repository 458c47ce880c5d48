-- A slot's oldest tombstone from the time $2: how many seconds ago it reached the age of $3 seconds.
-- Index: reactions_tombstones.
-- Most rows read: 1.
-- Regions accessed: the slot's.
SELECT slot, extract(epoch FROM now() - updated_at)::FLOAT8 - $3::FLOAT8, 0::INT8 FROM {{.Schema}}reactions
 WHERE slot = $1::INT8 AND reaction = 0 AND updated_at >= $2::TIMESTAMPTZ ORDER BY updated_at LIMIT 1;
