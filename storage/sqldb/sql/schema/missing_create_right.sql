-- The GRANT that the session's user needs to create the schema or its first tables. No row: a GRANT would not help.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT 'GRANT CREATE ON DATABASE ' || quote_ident(current_database()) || ' TO ' || quote_ident(current_user) || ';'
 WHERE NOT EXISTS (SELECT 1 FROM pg_catalog.pg_namespace WHERE nspname = '{{.SchemaName}}')
   AND NOT has_database_privilege(current_database(), 'CREATE')
 UNION ALL
SELECT 'GRANT CREATE ON SCHEMA ' || quote_ident(n.nspname) || ' TO ' || quote_ident(current_user) || ';'
  FROM pg_catalog.pg_namespace AS n
 WHERE n.nspname = '{{.SchemaName}}' AND NOT has_schema_privilege(n.oid, 'CREATE')
   AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_class WHERE relnamespace = n.oid AND relname = 'likewise_versions_pkey');
