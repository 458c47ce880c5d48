-- Whether the index $1 belongs to another table than $2, whether it is valid, and whether a session is building it. No row: the index does not exist.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT i.indrelid IS DISTINCT FROM to_regclass($2::TEXT)::OID, coalesce(i.indisvalid, false),
       EXISTS (SELECT 1 FROM pg_catalog.pg_stat_progress_create_index AS p WHERE p.datname = current_database() AND p.index_relid = i.indexrelid)
  FROM pg_catalog.pg_class AS c LEFT JOIN pg_catalog.pg_index AS i ON i.indexrelid = c.oid
 WHERE c.oid = to_regclass($1::TEXT);
