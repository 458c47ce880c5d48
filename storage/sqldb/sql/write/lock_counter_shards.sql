-- Locks the batch's existing counter shards before any shard is written. All transactions lock shards in this order, which prevents deadlocks.
-- Index: counter_shards_pkey.
-- Most rows read: len($1).
-- Regions accessed: the counter shard's.
SELECT c.counter_slot
  FROM unnest($1::TEXT[], $2::INT8[]) AS u (video_id, counter_slot)
 INNER {{.Lookup}}JOIN {{.Schema}}counter_shards AS c ON c.video_id = u.video_id AND c.counter_slot = u.counter_slot
 ORDER BY c.video_id, c.counter_slot
   FOR UPDATE OF c;
