-- The computed region columns: one for each placement that was started.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT table_name, column_name FROM information_schema.columns
 WHERE table_schema = '{{.SchemaName}}' AND column_name LIKE 'home\_region%' ORDER BY table_name, column_name;
