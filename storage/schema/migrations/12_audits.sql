-- One row for each repair of a counter shard. repair counts a shard's repairs from 1, so two repairs of one measurement collide.
-- The first row of each transaction has a sequence_number, which comes from the cursor 'repairs'.
CREATE TABLE IF NOT EXISTS {{.Schema}}audits (
    video_id        {{.ID}}     NOT NULL,
    counter_slot    INT8        NOT NULL,
    repair          INT8        NOT NULL,{{.Region "counter_slot"}}
    likes_before    INT8        NOT NULL,
    dislikes_before INT8        NOT NULL,
    likes_after     INT8        NOT NULL,
    dislikes_after  INT8        NOT NULL,
    cause           TEXT        NOT NULL,
    actor           TEXT        NOT NULL,
    created_at      TIMESTAMPTZ NOT NULL,
    sequence_number INT8,
    CONSTRAINT audits_pkey PRIMARY KEY (video_id, counter_slot, repair)
){{.ByRow}};

-- Audit records are listed newest first.
CREATE INDEX IF NOT EXISTS audits_by_time ON {{.Schema}}audits (created_at, video_id, counter_slot);

-- The audit records of one video are listed newest first.
CREATE INDEX IF NOT EXISTS audits_by_video ON {{.Schema}}audits (video_id, created_at, counter_slot);

-- A node finds the repairs since its last poll.
CREATE INDEX IF NOT EXISTS audits_by_sequence ON {{.Schema}}audits (sequence_number);
