-- Whether the server is a standby, the database's identity, the system identifier and the timeline. Sent at log-in, and with each strong read and write.
-- Index: none.
-- Regions: the primary.
SELECT pg_is_in_recovery(), {{.Identity}}, (pg_control_system()).system_identifier,
       CASE WHEN pg_is_in_recovery() THEN 0 ELSE ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::BIT(32)::INT8 END;
