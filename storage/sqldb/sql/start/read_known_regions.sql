-- The regions of all epochs, current and past.
-- Reads all of topology.
-- Most rows read: 256 * epochs.
-- Regions accessed: the local replica.
SELECT DISTINCT region FROM {{.Schema}}topology ORDER BY region;
