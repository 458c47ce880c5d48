-- Which regions any epoch has named.
-- Reads all of topology.
-- Regions: the local replica.
SELECT DISTINCT region FROM {{.Schema}}topology ORDER BY region;
