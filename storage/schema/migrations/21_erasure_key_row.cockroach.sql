-- The database draws the key, so that a printed schema holds no secret.
INSERT INTO {{.Schema}}erasure_key (id, secret) VALUES (1, gen_random_uuid()::TEXT) ON CONFLICT (id) DO NOTHING;
