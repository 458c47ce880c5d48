-- The counter shards of many videos as of one time. With AS OF SYSTEM TIME, now() returns that time. Each join also filters by the list of videos, so that no plan can read other videos.
-- Index: counter_shards_pkey, videos_pkey, cursors_async.
-- Most rows read: 257 * len($1) + 256 + 2.
-- Regions accessed: all, by local replicas.
SELECT now() AS as_of, {{.ProjectedAsOf}}, q.place, coalesce(v.state, 1)::INT2, c.counter_slot, c.likes, c.dislikes, c.rev
  FROM unnest($1::TEXT[]) WITH ORDINALITY AS q (video_id, place)
  LEFT JOIN {{.Schema}}videos AS v ON v.video_id = q.video_id AND v.video_id = ANY ($1::TEXT[])
  LEFT JOIN {{.Schema}}counter_shards AS c ON c.video_id = q.video_id AND c.video_id = ANY ($1::TEXT[])
    {{.AsOf}};
