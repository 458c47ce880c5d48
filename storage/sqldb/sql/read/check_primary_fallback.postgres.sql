-- Replaces check_primary on servers that do not report their timeline. It takes the same parameter.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: the primary.
SELECT pg_is_in_recovery(), {{.Identity}}, 0::INT8, 0::INT8 WHERE $1::TEXT IS NOT NULL;
