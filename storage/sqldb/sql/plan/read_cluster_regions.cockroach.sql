-- The regions that the cluster's nodes declare with --locality.
-- Index: none.
-- Regions accessed: none.
SELECT region FROM [SHOW REGIONS FROM CLUSTER] ORDER BY region;
