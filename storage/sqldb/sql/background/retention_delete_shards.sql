-- Deletes each of the given counter shards that has been at zero for $3 seconds.
-- The statement checks each shard again under its row lock, because a write may have changed the shard since the scan.
-- The statement skips a locked shard, so it cannot deadlock with a write.
-- The check is a column: as a filter, it makes PostgreSQL choose a full scan while the table is small, and keep that plan.
-- Index: counter_shards_pkey.
-- Most rows read: 2 * len($1).
-- Regions accessed: the counter shard's.
WITH candidates AS MATERIALIZED (
  SELECT c.video_id, c.counter_slot, c.likes = 0 AND c.dislikes = 0 AND c.updated_at <= now() - $3::FLOAT8 * INTERVAL '1 second' AS expired
    FROM unnest($1::TEXT[], $2::INT8[]) AS u (video_id, counter_slot)
   INNER {{.Lookup}}JOIN {{.Schema}}counter_shards AS c ON c.video_id = u.video_id AND c.counter_slot = u.counter_slot
     FOR UPDATE OF c SKIP LOCKED)
DELETE FROM {{.Schema}}counter_shards AS s USING candidates AS c WHERE c.expired AND s.video_id = c.video_id AND s.counter_slot = c.counter_slot
RETURNING 1;
