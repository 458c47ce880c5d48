-- Appends to the slots' logs. A duplicate offset is an error (23505), and nothing commits.
-- Index: changes_pkey.
-- Most rows read: 0.
-- Regions accessed: the slot's.
INSERT INTO {{.Schema}}changes (slot, log_offset, video_id, user_id, previous, next, version, counter_slot, attempt_id, changed_at, cause)
SELECT u.slot, u.log_offset, u.video_id, u.user_id, u.previous, u.next, u.version, u.counter_slot, $9::UUID, now(), nullif(u.cause, 0)
  FROM unnest($1::INT8[], $2::INT8[], $3::TEXT[], $4::TEXT[], $5::INT2[], $6::INT2[], $7::INT8[], $8::INT8[], $10::INT2[]) AS u (slot, log_offset, video_id, user_id, previous, next, version, counter_slot, cause);
