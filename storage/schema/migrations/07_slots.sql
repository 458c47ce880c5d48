-- The head of each slot: the next offset of its log. Writes keep a head locked nearly always, so client reads avoid this table.
CREATE TABLE IF NOT EXISTS {{.Schema}}slots (
    slot        INT8 NOT NULL,{{.Region "slot"}}
    next_offset INT8 NOT NULL DEFAULT 1,
    CONSTRAINT slots_pkey PRIMARY KEY (slot),
    CONSTRAINT slots_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT slots_next_offset_check CHECK (next_offset >= 1)
){{.ByRow}};
