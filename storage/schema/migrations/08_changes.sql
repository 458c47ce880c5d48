-- Every transition, gap-free and in commit order per slot. (slot, log_offset) is the event's id.
-- cause says why the reaction changed. NULL means that the user changed it.
CREATE TABLE IF NOT EXISTS {{.Schema}}changes (
    slot         INT8        NOT NULL,
    log_offset   INT8        NOT NULL,{{.Region "slot"}}
    video_id     {{.ID}}     NOT NULL,
    user_id      {{.ID}}     NOT NULL,
    previous     INT2        NOT NULL,
    next         INT2        NOT NULL,
    version      INT8        NOT NULL,
    counter_slot INT8        NOT NULL,
    attempt_id   UUID        NOT NULL,
    changed_at   TIMESTAMPTZ NOT NULL,
    cause        INT2,
    CONSTRAINT changes_pkey PRIMARY KEY (slot, log_offset),
    CONSTRAINT changes_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT changes_transition_check CHECK (previous IN (0, 1, 2) AND next IN (0, 1, 2) AND previous <> next)
){{.ByRow}};
