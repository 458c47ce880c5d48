-- The regions that the cluster's nodes declare with --locality.
-- Index: none.
-- Regions: none.
SELECT region FROM [SHOW REGIONS FROM CLUSTER] ORDER BY region;
