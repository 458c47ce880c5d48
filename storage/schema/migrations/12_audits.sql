-- One row for each repair of a counter shard. repair counts a shard's repairs from 1, so two repairs of one measurement collide.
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
    CONSTRAINT audits_pkey PRIMARY KEY (video_id, counter_slot, repair)
){{.ByRow}};

-- Audit records are listed newest first.
CREATE INDEX IF NOT EXISTS audits_by_time ON {{.Schema}}audits (created_at, video_id, counter_slot);

-- The audit records of one video are listed newest first.
CREATE INDEX IF NOT EXISTS audits_by_video ON {{.Schema}}audits (video_id, created_at, counter_slot);
