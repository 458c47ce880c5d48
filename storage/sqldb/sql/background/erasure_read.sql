-- The erasures of some users.
-- Index: erasures_pkey.
-- Most rows read: len($1).
-- Regions accessed: the local replica.
SELECT user_hash, user_id, cutoff, due_at, retained_until FROM {{.Schema}}erasures WHERE user_hash = ANY ($1::TEXT[]);
