-- Reports whether the sweeper has deleted a tombstone from the time $1 or later.
-- Index: cursors_pkey.
-- Most rows read: 256.
-- Regions accessed: all.
SELECT count(*) > 0 FROM {{.Schema}}cursors WHERE name = 'sweep_tombstones' AND as_of >= $1::TIMESTAMPTZ;
