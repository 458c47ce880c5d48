-- The key for hashes of user ids, and the database's time.
-- Index: erasure_key_pkey.
-- Most rows read: 1.
-- Regions accessed: the local replica.
SELECT secret, now() FROM {{.Schema}}erasure_key WHERE id = 1;
