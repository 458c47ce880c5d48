-- One row for each schema version that a migration completed. oldest_binary is the lowest schema version of a binary that may use it.
-- schema_hash is the hash of the statements that created the schema.
CREATE TABLE IF NOT EXISTS {{.Schema}}likewise_versions (
    version       INT8 NOT NULL,
    oldest_binary INT8 NOT NULL,
    schema_hash   TEXT NOT NULL,
    CONSTRAINT likewise_versions_pkey PRIMARY KEY (version)
){{.Global}};

-- Every role may read the version, because nodes and commands check the version at their start.
GRANT SELECT ON TABLE {{.Schema}}likewise_versions TO public;
