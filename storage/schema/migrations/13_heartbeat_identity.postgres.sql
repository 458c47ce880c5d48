-- The identity of the database that wrote the heartbeat. A standby with another identity holds other data.
ALTER TABLE {{.Schema}}heartbeat ADD COLUMN IF NOT EXISTS identity TEXT NOT NULL DEFAULT '';
