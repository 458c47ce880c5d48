-- The roles among $1 that exist on the server.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT rolname::TEXT FROM pg_catalog.pg_roles
 WHERE rolname = ANY ($1::TEXT[]) ORDER BY rolname;
