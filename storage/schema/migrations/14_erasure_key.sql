-- The key for the hashes of erased user ids. It never changes, so every backup has it.
CREATE TABLE IF NOT EXISTS {{.Schema}}erasure_key (
    id     INT8 NOT NULL,
    secret TEXT NOT NULL,
    CONSTRAINT erasure_key_pkey PRIMARY KEY (id)
){{.Global}};

{{if .CockroachDB}}
-- The database draws the key, so that a printed schema holds no secret.
INSERT INTO {{.Schema}}erasure_key (id, secret) VALUES (1, gen_random_uuid()::TEXT) ON CONFLICT (id) DO NOTHING;
{{else}}
-- The database draws the key, so that a printed schema holds no secret. PostgreSQL 12 has only the weaker random().
DO $$ BEGIN INSERT INTO {{.Schema}}erasure_key (id, secret) VALUES (1, gen_random_uuid()::TEXT) ON CONFLICT (id) DO NOTHING;
EXCEPTION WHEN undefined_function THEN INSERT INTO {{.Schema}}erasure_key (id, secret) VALUES (1, md5(random()::TEXT || clock_timestamp()::TEXT)) ON CONFLICT (id) DO NOTHING; END $$;
{{end}}
