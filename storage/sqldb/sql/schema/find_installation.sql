-- A schema that holds Likewise's tables, or an empty string.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT coalesce(min(n.nspname::TEXT), '')
  FROM pg_catalog.pg_constraint AS c INNER JOIN pg_catalog.pg_namespace AS n ON n.oid = c.connamespace
 WHERE c.conname = 'counter_shards_dislikes_check';
