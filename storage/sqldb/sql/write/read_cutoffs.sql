-- The cutoffs of some users' erasures. Sent only if the batch has writes of an undo or a merge.
-- Index: erasures_pkey.
-- Most rows read: len($1).
-- Regions accessed: the local replica.
SELECT user_hash, cutoff FROM {{.Schema}}erasures WHERE user_hash = ANY ($1::TEXT[]);
