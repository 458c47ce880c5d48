-- The placements that were begun and are not in force.
-- Index: moves_pkey, placements_pkey.
-- Regions: the local replica.
SELECT placement, slot, region FROM {{.Schema}}moves
 WHERE placement > (SELECT max(placement) FROM {{.Schema}}placements) ORDER BY placement, slot;
