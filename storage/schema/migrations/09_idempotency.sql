-- The results of writes that had an idempotency key. Every read filters by expires_at.
CREATE TABLE IF NOT EXISTS {{.Schema}}idempotency (
    slot         INT8        NOT NULL,
    user_id      {{.ID}}     NOT NULL,
    video_id     {{.ID}}     NOT NULL,
    key          {{.ID}}     NOT NULL,{{.Region "slot"}}
    request_hash BYTEA       NOT NULL,
    previous     INT2        NOT NULL,
    reaction     INT2        NOT NULL,
    version      INT8        NOT NULL,
    changed      BOOL        NOT NULL,
    expires_at   TIMESTAMPTZ NOT NULL,
    CONSTRAINT idempotency_pkey PRIMARY KEY (slot, user_id, video_id, key),
    CONSTRAINT idempotency_slot_check CHECK (slot BETWEEN 0 AND 255)
){{.ByRow}};

{{if and .CockroachDB .FirstMigration}}
-- The database deletes expired idempotency records.
ALTER TABLE {{.Schema}}idempotency SET (ttl_expiration_expression = 'expires_at', ttl_job_cron = '0 */4 * * *', ttl_delete_batch_size = 500, ttl_delete_rate_limit = 5000);
{{end}}

{{if not .CockroachDB}}
-- The sweeper finds expired records. No key is empty: the condition only keeps the plans of writes from choosing this index.
CREATE INDEX IF NOT EXISTS idempotency_by_expiry ON {{.Schema}}idempotency (slot, expires_at) WHERE key <> '';
{{end}}
