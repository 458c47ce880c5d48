-- One row for each merge of an old user id into a new one, so that an erasure of the new id covers the old id.
-- Both hashes use the key in erasure_key.
CREATE TABLE IF NOT EXISTS {{.Schema}}likewise_merges (
    new_hash  {{.ID}}     NOT NULL,
    old_hash  {{.ID}}     NOT NULL,
    merged_at TIMESTAMPTZ NOT NULL,
    CONSTRAINT likewise_merges_pkey PRIMARY KEY (new_hash, old_hash, merged_at)
){{.Global}};
