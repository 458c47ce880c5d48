-- The regions of this database, and which region is the primary. No row: the database has no regions.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT region, "primary" FROM [SHOW REGIONS FROM DATABASE] ORDER BY region;
