-- Sent after COMMIT: the counter shards that count the reactions of no-ops and repeated writes. With these shards, the counts in a reply include the caller's reaction.
-- Index: counter_shards_pkey.
-- Most rows read: len($1).
-- Regions accessed: the counter shard's.
SELECT c.video_id, c.counter_slot, c.likes, c.dislikes, c.rev
  FROM unnest($1::TEXT[], $2::INT8[]) AS u (video_id, counter_slot)
 INNER {{.Lookup}}JOIN {{.Schema}}counter_shards AS c ON c.video_id = u.video_id AND c.counter_slot = u.counter_slot;
