-- The key for hashes of user ids, and the database's time.
-- Index: erasure_key_pkey.
-- Regions accessed: the local replica.
SELECT secret, now() FROM {{.Schema}}erasure_key WHERE id = 1;
