-- Audit records before a position, newest first. An empty $1 selects all videos.
-- Index: audits_by_time.
-- Regions accessed: all.
SELECT video_id, counter_slot, likes_before, dislikes_before, likes_after, dislikes_after, cause, actor, created_at
  FROM {{.Schema}}audits
 WHERE (created_at, video_id, counter_slot) < ($2::TIMESTAMPTZ, $3::TEXT, $4::INT8) AND $1::TEXT IN ('', video_id)
 ORDER BY created_at DESC, video_id DESC, counter_slot DESC LIMIT $5::INT8;
