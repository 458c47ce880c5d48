-- The oldest 1,000 incomplete erasures that are due.
-- Index: erasures_pending.
-- Most rows read: 1000.
-- Regions accessed: the local replica.
SELECT user_hash, user_id, cutoff, due_at, retained_until FROM {{.Schema}}erasures
 WHERE user_id <> '' AND due_at BETWEEN '1970-01-01' AND now() ORDER BY due_at LIMIT 1000;
