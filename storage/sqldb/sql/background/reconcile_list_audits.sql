-- Audit records before a position, newest first. An empty $1 selects all videos.
-- Index: audits_by_time, audits_by_video.
-- Most rows read: $5.
-- Regions accessed: all.
(SELECT video_id, counter_slot, likes_before, dislikes_before, likes_after, dislikes_after, cause, actor, created_at FROM {{.Schema}}audits
  WHERE $1::TEXT = '' AND (created_at, video_id, counter_slot) < ($2::TIMESTAMPTZ, $3::TEXT, $4::INT8)
  ORDER BY created_at DESC, video_id DESC, counter_slot DESC LIMIT $5::INT8)
 UNION ALL
(SELECT video_id, counter_slot, likes_before, dislikes_before, likes_after, dislikes_after, cause, actor, created_at FROM {{.Schema}}audits
  WHERE video_id = $1::TEXT AND (created_at, counter_slot) < ($2::TIMESTAMPTZ, $4::INT8)
  ORDER BY created_at DESC, counter_slot DESC LIMIT $5::INT8)
 ORDER BY created_at DESC, video_id DESC, counter_slot DESC LIMIT $5::INT8;
