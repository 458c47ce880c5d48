-- The sweeper finds expired records. No key is empty: the condition only keeps the plans of writes from choosing this index.
CREATE INDEX CONCURRENTLY IF NOT EXISTS idempotency_by_expiry ON {{.Schema}}idempotency (slot, expires_at) WHERE key <> '';
