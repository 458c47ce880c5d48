-- Every role may read the version, so that existing roles need no new grant after an upgrade.
GRANT SELECT ON TABLE {{.Schema}}likewise_versions TO public;
