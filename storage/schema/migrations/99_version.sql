-- The version is stored last: it marks the schema as complete.
INSERT INTO {{.Schema}}likewise_versions (version, oldest_binary) VALUES ({{.Version.Number}}, {{.Version.OldestBinary}})
    ON CONFLICT (version) DO NOTHING;
