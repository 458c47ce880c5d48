-- The given privileges that the session's user lacks. A missing table is an error (42P01).
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT q.privilege || ' on ' || q.table_name
  FROM unnest($1::TEXT[], $2::TEXT[]) AS q (table_name, privilege)
 WHERE NOT has_table_privilege('{{.Schema}}' || q.table_name, q.privilege)
 ORDER BY q.table_name, q.privilege;
