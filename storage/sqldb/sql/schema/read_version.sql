-- The schema version, and the oldest binary that may use it. Both are 0 until a migration has completed.
-- Reads all of likewise_versions: one row for each version.
-- Most rows read: versions.
-- Regions accessed: the local replica.
SELECT coalesce(max(version), 0)::INT8, coalesce(max(oldest_binary), 0)::INT8 FROM {{.Schema}}likewise_versions;
