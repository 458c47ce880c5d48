-- A video's counts are the sum of its counter shards. rev starts at the current time in microseconds and rises by one per update.
CREATE TABLE IF NOT EXISTS {{.Schema}}counter_shards (
    video_id     {{.ID}}     NOT NULL,
    counter_slot INT8        NOT NULL,{{.Region "counter_slot"}}
    likes        INT8        NOT NULL,
    dislikes     INT8        NOT NULL,
    rev          INT8        NOT NULL,
    updated_at   TIMESTAMPTZ NOT NULL,
    CONSTRAINT counter_shards_pkey PRIMARY KEY (video_id, counter_slot),
    CONSTRAINT counter_shards_slot_check CHECK (counter_slot BETWEEN 0 AND 255),
    CONSTRAINT counter_shards_likes_check CHECK (likes >= 0),
    CONSTRAINT counter_shards_dislikes_check CHECK (dislikes >= 0)
){{.ByRow}};

{{if and .CockroachDB .FirstMigration}}
-- Keeps old row versions for an hour. A region that is cut off can read counts that far back.
ALTER TABLE {{.Schema}}counter_shards CONFIGURE ZONE USING gc.ttlseconds = 3600;
{{end}}
