-- Records a repair. If another repair came after the measurement, its record has the same number. That is an error (23505), and nothing commits.
-- Index: audits_pkey.
-- Most rows read: 0.
-- Regions accessed: the counter shard's.
INSERT INTO {{.Schema}}audits (video_id, counter_slot, repair, likes_before, dislikes_before, likes_after, dislikes_after, cause, actor, created_at)
VALUES ($1::TEXT, $2::INT8, $3::INT8, $4::INT8, $5::INT8, $6::INT8, $7::INT8, $8::TEXT, $9::TEXT, now());
