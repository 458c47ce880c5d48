-- One erasure, if there is any.
-- Index: erasures_pkey.
-- Most rows read: 1.
-- Regions accessed: the local replica.
SELECT user_hash, user_id, cutoff, due_at, retained_until FROM {{.Schema}}erasures WHERE user_hash >= '' LIMIT 1;
