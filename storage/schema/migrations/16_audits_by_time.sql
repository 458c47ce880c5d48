-- Audit records are listed newest first.
CREATE INDEX IF NOT EXISTS audits_by_time ON {{.Schema}}audits (created_at, video_id, counter_slot);
