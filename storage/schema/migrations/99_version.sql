-- The version is stored last: it marks the schema as complete.
INSERT INTO {{.Schema}}likewise_versions (version, oldest_binary, schema_hash)
VALUES ({{.Version.Number}}, {{.Version.OldestBinary}}, '{{.Version.Hash}}')
    ON CONFLICT (version) DO NOTHING;
