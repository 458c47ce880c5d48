-- The position of each background job in each slot.
-- The cursor 'counts' belongs to the projector: the counter shards include the changes before next_offset, and every write acknowledged before as_of.
-- A job that scans a table instead of the log stores its position in last_key.
CREATE TABLE IF NOT EXISTS {{.Schema}}cursors (
    name        {{.ID}}     NOT NULL,
    slot        INT8        NOT NULL,{{.Region "slot"}}
    next_offset INT8        NOT NULL,
    as_of       TIMESTAMPTZ NOT NULL,
    updated_at  TIMESTAMPTZ NOT NULL,
    last_key    TEXT        NOT NULL DEFAULT '',
    CONSTRAINT cursors_pkey PRIMARY KEY (name, slot),
    CONSTRAINT cursors_slot_check CHECK (slot BETWEEN 0 AND 255)
){{.ByRow}};

{{if .CockroachDB}}
-- Count reads find the cursors of asynchronous slots. With synchronous counting, the index has no entry with the name 'counts'.
-- PostgreSQL has no such index: with as_of in an index, each update by the projector would leave dead index entries for count reads to visit.
CREATE INDEX IF NOT EXISTS cursors_async ON {{.Schema}}cursors (name, slot, as_of) WHERE as_of < 'infinity';
{{end}}

{{if and .CockroachDB .FirstMigration}}
-- Count reads also read the cursors, so old cursors must stay as long as old counter shards.
ALTER TABLE {{.Schema}}cursors CONFIGURE ZONE USING gc.ttlseconds = 3600;
{{end}}

-- Every slot starts with synchronous counting, which has the as-of 'infinity' and ignores next_offset.
INSERT INTO {{.Schema}}cursors (name, slot, next_offset, as_of, updated_at)
SELECT 'counts', g, 1, 'infinity'::TIMESTAMPTZ, now() FROM generate_series(0, 255) AS t (g) ON CONFLICT (name, slot) DO NOTHING;

-- The reconciler's scan of all videos has one cursor, in slot 0. The cursor 'repairs' holds the next sequence_number of the table audits.
INSERT INTO {{.Schema}}cursors (name, slot, next_offset, as_of, updated_at)
VALUES ('reconcile', 0, 1, now(), now()), ('repairs', 0, 1, now(), now()) ON CONFLICT (name, slot) DO NOTHING;
