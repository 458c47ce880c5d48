-- The last key that a job has finished, for jobs that walk through a table instead of the log.
ALTER TABLE {{.Schema}}cursors ADD COLUMN IF NOT EXISTS last_key TEXT NOT NULL DEFAULT '';
