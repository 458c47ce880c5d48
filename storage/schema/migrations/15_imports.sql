-- One row for each imported file. An interrupted import continues after last_line.
-- deleted maps each deleted video to the range of lines that the import rejected.
CREATE TABLE IF NOT EXISTS {{.Schema}}likewise_imports (
    file_hash  {{.ID}}     NOT NULL,
    started_at TIMESTAMPTZ NOT NULL,
    last_line  INT8        NOT NULL,
    deleted    JSONB       NOT NULL DEFAULT '{}',
    finished   BOOL        NOT NULL,
    CONSTRAINT likewise_imports_pkey PRIMARY KEY (file_hash)
){{.Global}};
