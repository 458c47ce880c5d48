-- The key for the hashes of erased user ids. It never changes, so every backup has it.
CREATE TABLE IF NOT EXISTS {{.Schema}}erasure_key (
    id     INT8 NOT NULL,
    secret TEXT NOT NULL,
    CONSTRAINT erasure_key_pkey PRIMARY KEY (id)
){{.Global}};
