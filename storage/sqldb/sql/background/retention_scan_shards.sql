-- The next $3 counter shards after the shard ($1, $2). The last column is true if the shard has been at zero for $4 seconds.
-- Index: counter_shards_pkey.
-- Most rows read: $3.
-- Regions accessed: all.
SELECT video_id, counter_slot, likes = 0 AND dislikes = 0 AND updated_at <= now() - $4::FLOAT8 * INTERVAL '1 second'
  FROM {{.Schema}}counter_shards WHERE (video_id, counter_slot) > ($1::TEXT, $2::INT8) ORDER BY video_id, counter_slot LIMIT $3::INT8;
