-- Drops the invalid index that a failed build left. The name of that index replaces invalid_index.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
DROP INDEX CONCURRENTLY IF EXISTS {{.Schema}}invalid_index;
