-- The locality of each table, which names the column that holds a row's region.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT table_name, locality FROM [SHOW TABLES] WHERE schema_name = '{{.SchemaName}}' ORDER BY table_name;
