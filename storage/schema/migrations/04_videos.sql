-- The videos whose state an administrator has set. A video without a row is active.
-- sequence_number orders the last changes of the states. It comes from likewise_video_sequence.
CREATE TABLE IF NOT EXISTS {{.Schema}}videos (
    video_id        {{.ID}}     NOT NULL,
    state           INT2        NOT NULL,
    generation      INT8        NOT NULL DEFAULT 1,
    updated_at      TIMESTAMPTZ NOT NULL,
    sequence_number INT8,
    CONSTRAINT videos_pkey PRIMARY KEY (video_id),
    CONSTRAINT videos_state_check CHECK (state IN (1, 2, 3))
){{.Global}};

-- A node finds the states that have changed since its last poll.
CREATE INDEX IF NOT EXISTS videos_by_sequence ON {{.Schema}}videos (sequence_number);
