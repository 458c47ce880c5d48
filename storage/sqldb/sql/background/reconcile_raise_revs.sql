-- Raises the rev of repaired counter shards to the clock. A shard that was copied back from a backup has a lower rev than the nodes' caches, which would ignore it.
-- Index: counter_shards_pkey.
-- Most rows read: 256.
-- Regions accessed: all.
UPDATE {{.Schema}}counter_shards SET rev = greatest(rev, (extract(epoch FROM clock_timestamp()) * 1000000)::INT8)
 WHERE video_id = $1::TEXT AND counter_slot = ANY ($2::INT8[]);
