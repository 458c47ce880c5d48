-- A GRANT for each privilege among $2 that the session's user lacks on its table in $1. A missing table is an error (42P01).
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT 'GRANT ' || q.privilege || ' ON ' || string_agg('{{.Schema}}' || q.table_name, ', ' ORDER BY q.table_name)
       || ' TO ' || quote_ident(current_user) || ';'
  FROM unnest($1::TEXT[], $2::TEXT[]) AS q (table_name, privilege)
 WHERE NOT has_table_privilege('{{.Schema}}' || q.table_name, q.privilege)
 GROUP BY q.privilege ORDER BY q.privilege;
