-- Records a repair. If another repair came after the measurement, its record has the same number. That is an error (23505), and nothing commits.
-- If $10 is true, the record gets a sequence number, so that nodes read the video again. The cursor's lock keeps these numbers in commit order.
-- Index: audits_pkey, cursors_pkey.
-- Most rows read: 1.
-- Regions accessed: all.
WITH advanced AS (
  UPDATE {{.Schema}}cursors SET next_offset = next_offset + 1 WHERE name = 'repairs' AND slot = 0 AND $10::BOOL RETURNING next_offset)
INSERT INTO {{.Schema}}audits (video_id, counter_slot, repair, likes_before, dislikes_before, likes_after, dislikes_after, cause, actor, created_at, sequence_number)
VALUES ($1::TEXT, $2::INT8, $3::INT8, $4::INT8, $5::INT8, $6::INT8, $7::INT8, $8::TEXT, $9::TEXT, now(), (SELECT next_offset - 1 FROM advanced));
