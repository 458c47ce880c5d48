-- The position of each background job in each slot. The cursor 'counts' belongs to the projector: the counter shards include the changes before next_offset, and every write acknowledged before as_of.
CREATE TABLE IF NOT EXISTS {{.Schema}}cursors (
    name        {{.ID}}     NOT NULL,
    slot        INT8        NOT NULL,{{.Region "slot"}}
    next_offset INT8        NOT NULL,
    as_of       TIMESTAMPTZ NOT NULL,
    updated_at  TIMESTAMPTZ NOT NULL,
    CONSTRAINT cursors_pkey PRIMARY KEY (name, slot),
    CONSTRAINT cursors_slot_check CHECK (slot BETWEEN 0 AND 255)
){{.ByRow}};
