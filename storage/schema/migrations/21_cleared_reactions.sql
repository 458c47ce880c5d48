-- One record for each reaction that a clear has removed. The record commits together with the removal.
-- started_at names the clear. reaction and updated_at are from before the removal. version is the version of the tombstone.
CREATE TABLE IF NOT EXISTS {{.Schema}}likewise_cleared_reactions (
    started_at TIMESTAMPTZ NOT NULL,
    user_id    {{.ID}}     NOT NULL,
    video_id   {{.ID}}     NOT NULL,
    slot       INT8        NOT NULL,{{.Region "slot"}}
    reaction   INT2        NOT NULL,
    version    INT8        NOT NULL,
    updated_at TIMESTAMPTZ NOT NULL,
    CONSTRAINT likewise_cleared_reactions_pkey PRIMARY KEY (started_at, user_id, video_id, slot)
){{.ByRow}};
