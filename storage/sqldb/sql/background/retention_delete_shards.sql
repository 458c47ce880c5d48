-- Deletes each of the given counter shards that has been at zero for $3 seconds.
-- The statement checks each shard again under its row lock, because a write may have changed the shard since the scan.
-- The statement skips a locked shard, so it cannot deadlock with a write.
-- Index: counter_shards_pkey.
-- Most rows read: 2 * len($1).
-- Regions accessed: the counter shard's.
WITH expired AS (
  SELECT c.video_id, c.counter_slot
    FROM unnest($1::TEXT[], $2::INT8[]) AS u (video_id, counter_slot)
   INNER {{.Lookup}}JOIN {{.Schema}}counter_shards AS c ON c.video_id = u.video_id AND c.counter_slot = u.counter_slot
   WHERE c.likes = 0 AND c.dislikes = 0 AND c.updated_at <= now() - $3::FLOAT8 * INTERVAL '1 second'
     FOR UPDATE OF c SKIP LOCKED)
DELETE FROM {{.Schema}}counter_shards AS s USING expired WHERE s.video_id = expired.video_id AND s.counter_slot = expired.counter_slot
RETURNING 1;
