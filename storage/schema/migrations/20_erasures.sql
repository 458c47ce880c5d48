-- One row for each erased user. step is -1 while reactions are removed, then the next slot whose change log still holds the id. salt is the random input of the pseudonyms that replace the id. At step 256 the erasure is complete, and user_id and salt are empty.
CREATE TABLE IF NOT EXISTS {{.Schema}}erasures (
    user_hash    {{.ID}}     NOT NULL,
    user_id      {{.ID}}     NOT NULL,
    salt         TEXT        NOT NULL,
    cutoff       TIMESTAMPTZ NOT NULL,
    step         INT8        NOT NULL,
    requested_at TIMESTAMPTZ NOT NULL,
    CONSTRAINT erasures_pkey PRIMARY KEY (user_hash)
){{.Global}};
