-- The columns that compute a region: one for each placement that was begun.
-- Index: none.
-- Regions: none.
SELECT table_name, column_name FROM information_schema.columns
 WHERE table_schema = '{{.SchemaName}}' AND column_name LIKE 'home\_region%' ORDER BY table_name, column_name;
