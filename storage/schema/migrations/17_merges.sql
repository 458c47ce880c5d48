-- One row for each merge of an old user id into a new one, so that an erasure of the new id covers the old id.
-- Both hashes use the key in erasure_key.
-- sealed_id is the old id, encrypted with that key and the new id. It is NULL once an erasure covers the old id.
CREATE TABLE IF NOT EXISTS {{.Schema}}likewise_merges (
    new_hash  {{.ID}}     NOT NULL,
    old_hash  {{.ID}}     NOT NULL,
    merged_at TIMESTAMPTZ NOT NULL,
    sealed_id BYTEA,
    CONSTRAINT likewise_merges_pkey PRIMARY KEY (new_hash, old_hash, merged_at)
){{.Global}};

-- An erasure finds the sealed copies of its id.
CREATE INDEX IF NOT EXISTS likewise_merges_by_old ON {{.Schema}}likewise_merges (old_hash, merged_at) WHERE sealed_id IS NOT NULL;
