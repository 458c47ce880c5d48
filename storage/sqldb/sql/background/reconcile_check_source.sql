-- Why this snapshot must not be the source of a repair, or an empty string. pg_restore creates primary keys after it has loaded the rows.
-- Index: cursors_pkey, reactions_pkey.
-- Most rows read: 256 + 1.
-- Regions accessed: all.
SELECT CASE
  WHEN (SELECT count(*) FROM pg_catalog.pg_constraint AS c INNER JOIN pg_catalog.pg_namespace AS n ON n.oid = c.connamespace
         WHERE n.nspname = '{{.SchemaName}}' AND c.conname IN ('reactions_pkey', 'counter_shards_pkey', 'changes_pkey', 'cursors_pkey', 'audits_pkey')) < 5
    THEN 'a primary key is missing, as during a restore'
  WHEN (SELECT count(*) FROM {{.Schema}}cursors WHERE name = 'counts') < 256 THEN 'the table cursors lacks rows'
  WHEN NOT EXISTS (SELECT 1 FROM {{.Schema}}reactions WHERE slot >= 0) THEN 'the table reactions is empty, as during a restore (if it should be empty, write one reaction first)'
  ELSE '' END;
