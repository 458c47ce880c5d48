-- The region that stores each slot's rows in the current placement.
-- Index: placements_pkey.
-- Most rows read: 256 + 1.
-- Regions accessed: the local replica.
SELECT placement, slot, region FROM {{.Schema}}placements
 WHERE placement = (SELECT max(placement) FROM {{.Schema}}placements) ORDER BY slot;
