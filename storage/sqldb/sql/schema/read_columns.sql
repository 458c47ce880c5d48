-- The relations and types of a schema, with the columns of its tables and the query of the view video_counts. No row: the schema does not exist.
-- It reads pg_catalog, because information_schema hides tables on which the user has no right.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT coalesce(c.relname::TEXT, ''), coalesce(a.attname::TEXT, ''), coalesce(t.typname::TEXT, '')
  FROM pg_catalog.pg_namespace AS n
  LEFT JOIN pg_catalog.pg_class AS c ON c.relnamespace = n.oid
  LEFT JOIN pg_catalog.pg_attribute AS a ON a.attrelid = c.oid AND c.relkind::TEXT IN ('r', 'p') AND a.attnum > 0 AND NOT a.attisdropped
  LEFT JOIN pg_catalog.pg_type AS t ON t.oid = a.atttypid
 WHERE n.nspname::TEXT = $1::TEXT
 UNION ALL
SELECT t.typname::TEXT, '', ''
  FROM pg_catalog.pg_type AS t INNER JOIN pg_catalog.pg_namespace AS n ON n.oid = t.typnamespace
 WHERE n.nspname::TEXT = $1::TEXT AND t.typtype::TEXT IN ('d', 'e', 'r')
 UNION ALL
SELECT viewname::TEXT, 'view query', coalesce(definition::TEXT, '')
  FROM pg_catalog.pg_views WHERE schemaname::TEXT = $1::TEXT AND viewname::TEXT = 'video_counts';
