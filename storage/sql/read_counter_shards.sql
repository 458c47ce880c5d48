-- A video's counter shards, on the primary. An auto-commit statement takes now() before its snapshot, so the snapshot includes every write acknowledged before now().
-- Index: counter_shards_pkey, videos_pkey, cursors_pkey.
-- Regions: all.
SELECT now() AS as_of, {{.ProjectedAsOf}}, coalesce((SELECT v.state FROM {{.Schema}}videos AS v WHERE v.video_id = $1::TEXT), 1)::INT2, c.counter_slot, c.likes, c.dislikes, c.rev
  FROM (SELECT 1 AS present) AS one
  LEFT JOIN {{.Schema}}counter_shards AS c ON c.video_id = $1::TEXT;
