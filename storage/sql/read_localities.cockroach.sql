-- By which column the rows of each table are placed.
-- Index: none.
-- Regions: none.
SELECT table_name, locality FROM [SHOW TABLES] WHERE schema_name = '{{.SchemaName}}' ORDER BY table_name;
