-- Whether the server is a standby, the database's identity, the system identifier and the timeline. Sent at log-in, and with each strong read and write.
-- pg_control_system() reads a file, so the system identifier is 0 while the identity equals $1.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: the primary.
SELECT pg_is_in_recovery(), i.identity, CASE WHEN i.identity = $1::TEXT THEN 0 ELSE (pg_control_system()).system_identifier END,
       CASE WHEN pg_is_in_recovery() THEN 0 ELSE ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::BIT(32)::INT8 END
  FROM (SELECT {{.Identity}} AS identity OFFSET 0) AS i;
