-- Likewise's login roles that exist in the database.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT rolname::TEXT FROM pg_catalog.pg_roles
 WHERE rolname IN ('likewise_write', 'likewise_read', 'likewise_counts_reader', 'likewise_sweep', 'likewise_site') ORDER BY rolname;
