-- A slot's log: its first offset, the first offset that a consumer still needs, and its committed head.
-- Index: slots_pkey, cursors_pkey.
-- Regions accessed: the slot's.
SELECT {{.LogStart "$1::INT8"}}, {{.LogNeeded "$1::INT8"}}, next_offset FROM {{.Schema}}slots WHERE slot = $1::INT8;
