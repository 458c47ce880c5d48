-- Replaces check_primary on servers that do not report their timeline.
-- Index: none.
-- Regions: the primary.
SELECT pg_is_in_recovery(), {{.Identity}}, 0::INT8, 0::INT8;
