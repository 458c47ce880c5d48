-- The pending placements: started, and newer than the current placement $1.
-- Index: moves_pkey.
-- Most rows read: 256 * epochs.
-- Regions accessed: the local replica.
SELECT placement, slot, region FROM {{.Schema}}moves WHERE placement > $1::INT8 ORDER BY placement, slot;
