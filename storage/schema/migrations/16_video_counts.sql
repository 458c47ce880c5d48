-- The counts of each video that is not deleted. This view is the only stable SQL interface: its name and its columns never change.
CREATE OR REPLACE VIEW {{.Schema}}video_counts AS
SELECT c.video_id, c.likes, c.dislikes
  FROM (SELECT video_id, sum(likes)::INT8 AS likes, sum(dislikes)::INT8 AS dislikes FROM {{.Schema}}counter_shards GROUP BY video_id) AS c
 WHERE NOT EXISTS (SELECT 1 FROM {{.Schema}}videos AS v WHERE v.video_id = c.video_id AND v.state = 3);
