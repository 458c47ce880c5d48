-- The unexpired idempotency records of a batch. Sent only if the batch has idempotency keys.
-- Index: idempotency_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
SELECT i.slot, i.user_id, i.video_id, i.key, i.request_hash, i.previous, i.reaction, i.version, i.changed
  FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[], $4::TEXT[]) AS q (slot, user_id, video_id, key)
 INNER {{.Lookup}}JOIN {{.Schema}}idempotency AS i ON {{.Home "i"}}i.slot = q.slot AND i.user_id = q.user_id AND i.video_id = q.video_id AND i.key = q.key
 WHERE i.expires_at > now();
