-- The primary's clock, which never goes back in this table. On a standby, the replayed value bounds the age of a read.
CREATE TABLE IF NOT EXISTS {{.Schema}}heartbeat (
    name    TEXT        NOT NULL,
    beat_at TIMESTAMPTZ NOT NULL,
    CONSTRAINT heartbeat_pkey PRIMARY KEY (name)
);
