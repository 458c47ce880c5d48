-- The audit records of one video are listed newest first.
CREATE INDEX CONCURRENTLY IF NOT EXISTS audits_by_video ON {{.Schema}}audits (video_id, created_at, counter_slot);
