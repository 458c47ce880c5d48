-- The job finds incomplete erasures.
CREATE INDEX CONCURRENTLY IF NOT EXISTS erasures_pending ON {{.Schema}}erasures (step) WHERE user_id <> '';
