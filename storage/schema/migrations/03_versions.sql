-- One row for each schema version that a migration completed. oldest_binary is the lowest schema version of a binary that may use it.
CREATE TABLE IF NOT EXISTS {{.Schema}}likewise_versions (
    version       INT8 NOT NULL,
    oldest_binary INT8 NOT NULL,
    CONSTRAINT likewise_versions_pkey PRIMARY KEY (version)
){{.Global}};
