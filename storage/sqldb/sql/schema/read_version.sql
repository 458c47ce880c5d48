-- The schema's version, the oldest binary that may use the schema, and the schema's hash. No row: no migration has completed.
-- Index: likewise_versions_pkey.
-- Most rows read: 1.
-- Regions accessed: the local replica.
SELECT version, oldest_binary, schema_hash FROM {{.Schema}}likewise_versions ORDER BY version DESC LIMIT 1;
