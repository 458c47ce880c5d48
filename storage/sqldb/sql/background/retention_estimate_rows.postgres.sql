-- The number of rows in a table or a partial index, from the statistics of the last VACUUM or ANALYZE.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT greatest(reltuples, 0)::FLOAT8 FROM pg_catalog.pg_class WHERE oid = to_regclass('{{.Schema}}' || $1::TEXT);
