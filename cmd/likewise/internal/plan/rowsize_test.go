package plan

// The rows are as the service writes them: in batches, whose keys lie anywhere in
// the slots, and whose changes end the log of each slot.
const (
	writeReactions = `INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at)
SELECT abs(hashint8(i)) %% 256, substr(repeat(md5('v' || i), 4), 1, %[1]d), substr(repeat(md5('u' || i), 4), 1, %[2]d), 1, i, 0, now()
  FROM generate_series(%[4]d::INT8, %[5]d::INT8) AS g (i)`
	writeChanges = `INSERT INTO changes (slot, log_offset, video_id, user_id, previous, next, version, counter_slot, attempt_id, changed_at)
SELECT i %% 256, i / 256 + 1, substr(repeat(md5('v' || i), 4), 1, %[1]d), substr(repeat(md5('u' || i), 4), 1, %[2]d), 0, 1, i, 0, gen_random_uuid(), now()
  FROM generate_series(%[4]d::INT8, %[5]d::INT8) AS g (i) ORDER BY 1, 2`
	writeKeys = `INSERT INTO idempotency (slot, user_id, video_id, key, request_hash, previous, reaction, version, changed, expires_at)
SELECT abs(hashint8(i)) %% 256, substr(repeat(md5('u' || i), 4), 1, %[2]d), substr(repeat(md5('v' || i), 4), 1, %[1]d), substr(repeat(md5('k' || i), 4), 1, %[3]d), sha256(i::TEXT::BYTEA), 0, 1, i, true, now()
  FROM generate_series(%[4]d::INT8, %[5]d::INT8) AS g (i)`
	writeShards = `INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
SELECT substr(repeat(md5('v' || i), 4), 1, %[1]d), 0, 1, 0, 1, now()
  FROM generate_series(%[4]d::INT8, %[5]d::INT8) AS g (i)`
)
