-- The regions of all epochs, current and past.
-- Reads all of topology.
-- Regions accessed: the local replica.
SELECT DISTINCT region FROM {{.Schema}}topology ORDER BY region;
