-- The first 10,000 counter shards of the videos $1 to $2, summed by video, with the as-of and the video's state. The last video may have more shards. An empty range has one row of zeros.
-- Index: counter_shards_pkey, videos_pkey, cursors_pkey.
-- Most rows read: 20000 + 256.
-- Regions accessed: all.
SELECT t.as_of, coalesce(c.video_id, '') AS video_id, coalesce(c.likes, 0) AS likes, coalesce(c.dislikes, 0) AS dislikes, coalesce(v.state, 1)::INT2 AS state
  FROM (SELECT least(now(), {{.ProjectedAsOf}}) AS as_of) AS t
  LEFT JOIN (SELECT video_id, sum(likes)::INT8 AS likes, sum(dislikes)::INT8 AS dislikes
               FROM (SELECT video_id, likes, dislikes FROM {{.Schema}}counter_shards
                      WHERE video_id >= $1::TEXT AND video_id <= $2::TEXT ORDER BY video_id LIMIT 10000) AS s
              GROUP BY video_id) AS c ON true
  LEFT {{.Lookup}}JOIN {{.Schema}}videos AS v ON v.video_id = c.video_id
 ORDER BY c.video_id;
