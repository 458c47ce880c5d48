-- One row for each clear that has found a reaction. A clear's start is also its id.
-- description holds the selection and the administrator. A selection may name a user, so the row expires with the clear's records.
CREATE TABLE IF NOT EXISTS {{.Schema}}likewise_clears (
    started_at  TIMESTAMPTZ NOT NULL,
    description TEXT        NOT NULL,
    CONSTRAINT likewise_clears_pkey PRIMARY KEY (started_at)
){{.Global}};
