-- The primary's clock, which a standby replays: how old a read there may be. It never goes back.
CREATE TABLE IF NOT EXISTS {{.Schema}}heartbeat (
    name    TEXT        NOT NULL,
    beat_at TIMESTAMPTZ NOT NULL,
    CONSTRAINT heartbeat_pkey PRIMARY KEY (name)
);
