-- The pending placements: started, and newer than the current placement.
-- Index: moves_pkey, placements_pkey.
-- Regions accessed: the local replica.
SELECT placement, slot, region FROM {{.Schema}}moves
 WHERE placement > (SELECT max(placement) FROM {{.Schema}}placements) ORDER BY placement, slot;
