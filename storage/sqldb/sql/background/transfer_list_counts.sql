-- The next 10,000 counter shards after the video $1, summed by video, with the video's state. The last video may have more shards.
-- Index: counter_shards_pkey, videos_pkey.
-- Most rows read: 20000.
-- Regions accessed: all.
SELECT c.video_id, c.likes, c.dislikes, coalesce(v.state, 1)::INT2
  FROM (SELECT video_id, sum(likes)::INT8 AS likes, sum(dislikes)::INT8 AS dislikes
          FROM (SELECT video_id, likes, dislikes FROM {{.Schema}}counter_shards WHERE video_id > $1::TEXT ORDER BY video_id LIMIT 10000) AS s
         GROUP BY video_id) AS c
  LEFT {{.Lookup}}JOIN {{.Schema}}videos AS v ON v.video_id = c.video_id
 ORDER BY c.video_id;
