-- The oldest 1,000 incomplete erasures.
-- Index: erasures_pending.
-- Regions accessed: the local replica.
SELECT user_hash, user_id, undo_all, cutoff, requested_at, retained_until FROM {{.Schema}}erasures
 WHERE user_id <> '' AND requested_at >= '1970-01-01' ORDER BY requested_at LIMIT 1000;
