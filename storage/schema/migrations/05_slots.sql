-- The head of each slot: the next offset of its log. Writes keep a head locked nearly always, so client reads avoid this table.
-- If counts_async is true, a write leaves the counter shards to the projector.
CREATE TABLE IF NOT EXISTS {{.Schema}}slots (
    slot         INT8 NOT NULL,{{.Region "slot"}}
    next_offset  INT8 NOT NULL DEFAULT 1,
    counts_async BOOL NOT NULL DEFAULT false,
    CONSTRAINT slots_pkey PRIMARY KEY (slot),
    CONSTRAINT slots_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT slots_next_offset_check CHECK (next_offset >= 1)
){{.ByRow}};

{{if and .CockroachDB .FirstMigration}}
-- Every batch writes a new version of a head. Only short snapshot reads need old versions, so these versions can expire early.
ALTER TABLE {{.Schema}}slots CONFIGURE ZONE USING gc.ttlseconds = 600;
{{end}}

-- One head per slot.
INSERT INTO {{.Schema}}slots (slot) SELECT g FROM generate_series(0, 255) AS t (g) ON CONFLICT (slot) DO NOTHING;
