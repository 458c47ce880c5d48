-- The regions of this database, and which region is the primary. No row: the database has no regions.
-- Index: none.
-- Regions accessed: none.
SELECT region, "primary" FROM [SHOW REGIONS FROM DATABASE] ORDER BY region;
