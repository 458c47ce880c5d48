-- The counter shards of many videos in one snapshot, on the primary. now() is the as-of of the counts. The database reads its clock first and takes the snapshot second, so the counts include every write acknowledged before the as-of.
-- Index: counter_shards_pkey, videos_pkey, cursors_pkey.
-- Most rows read: 257 * len($1) + 256.
-- Regions accessed: all.
SELECT now() AS as_of, {{.ProjectedAsOf}}, q.place, coalesce(v.state, 1)::INT2, c.counter_slot, c.likes, c.dislikes, c.rev
  FROM unnest($1::TEXT[]) WITH ORDINALITY AS q (video_id, place)
  LEFT JOIN {{.Schema}}videos AS v ON v.video_id = q.video_id
  LEFT JOIN {{.Schema}}counter_shards AS c ON c.video_id = q.video_id;
