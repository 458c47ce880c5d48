-- A slot's first change from the offset $2: how many seconds ago it reached the age of $3 seconds.
-- The last column is the slot's committed head. A missing head counts as 0, so the sweeper keeps that slot's log.
-- Index: changes_pkey, slots_pkey.
-- Most rows read: 2.
-- Regions accessed: the slot's.
SELECT slot, extract(epoch FROM now() - changed_at)::FLOAT8 - $3::FLOAT8, coalesce((SELECT h.next_offset FROM {{.Schema}}slots AS h WHERE h.slot = $1::INT8), 0)
  FROM {{.Schema}}changes WHERE slot = $1::INT8 AND log_offset >= $2::INT8 ORDER BY log_offset LIMIT 1;
