-- Up to $2 videos that changed within ten minutes, from the last 1,024 changes of each slot in $1. Videos whose counter shards are no longer updated come first, then the hottest videos.
-- Index: changes_pkey, counter_shards_pkey.
-- Regions accessed: all.
WITH recent AS (
  SELECT c.video_id, count(*) AS heat, min(c.changed_at) AS first_at, max(c.changed_at) AS last_at
    FROM unnest($1::INT8[]) AS q (slot),
         LATERAL (SELECT video_id, changed_at FROM {{.Schema}}changes WHERE slot = q.slot ORDER BY log_offset DESC LIMIT 1024) AS c
   WHERE c.changed_at > now() - INTERVAL '10 minutes'
   GROUP BY c.video_id ORDER BY heat DESC, last_at DESC LIMIT 10 * $2::INT8)
SELECT r.video_id FROM recent AS r
 ORDER BY coalesce((SELECT max(s.updated_at) FROM {{.Schema}}counter_shards AS s WHERE s.video_id = r.video_id) < r.last_at - INTERVAL '10 seconds',
                   r.first_at < now() - INTERVAL '10 seconds') DESC, r.heat DESC, r.last_at DESC
 LIMIT $2::INT8;
