-- The primary's clock, which never goes back in this table. On a standby, the replayed value bounds the age of a read.
-- identity changes at each restart or restore of the primary. A standby with another identity may hold other data.
CREATE TABLE IF NOT EXISTS {{.Schema}}heartbeat (
    name     TEXT        NOT NULL,
    beat_at  TIMESTAMPTZ NOT NULL,
    identity TEXT        NOT NULL DEFAULT '',
    CONSTRAINT heartbeat_pkey PRIMARY KEY (name)
);
