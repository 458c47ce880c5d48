-- The database deletes expired idempotency records.
ALTER TABLE {{.Schema}}idempotency SET (ttl_expiration_expression = 'expires_at', ttl_job_cron = '0 */4 * * *', ttl_delete_batch_size = 500, ttl_delete_rate_limit = 5000);
