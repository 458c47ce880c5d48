-- The regions that the cluster's nodes declare with --locality.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT region FROM [SHOW REGIONS FROM CLUSTER] ORDER BY region;
