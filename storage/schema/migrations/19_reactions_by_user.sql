-- A user's reactions are listed by time. No user id is empty: that condition only keeps other statements from choosing this index.
CREATE INDEX CONCURRENTLY IF NOT EXISTS reactions_by_user ON {{.Schema}}reactions (user_id, updated_at, video_id) WHERE reaction <> 0 AND user_id <> '';
