-- The next 1,000 videos with a stored state after $1. The last column is true if the video was deleted more than $2 seconds ago and still has counts.
-- Index: videos_pkey, counter_shards_pkey.
-- Most rows read: 1000 * 257.
-- Regions accessed: all.
SELECT v.video_id, v.generation, v.state = 3 AND v.updated_at <= now() - $2::FLOAT8 * INTERVAL '1 second'
       AND (SELECT count(*) FROM {{.Schema}}counter_shards AS c WHERE c.video_id = v.video_id AND (c.likes > 0 OR c.dislikes > 0)) > 0
  FROM {{.Schema}}videos AS v WHERE v.video_id > $1::TEXT ORDER BY v.video_id LIMIT 1000;
