-- The job finds incomplete erasures.
CREATE INDEX CONCURRENTLY IF NOT EXISTS erasures_pending ON {{.Schema}}erasures (due_at) WHERE user_id <> '';
