-- Up to $2 videos that changed within ten minutes, from the last 1,024 changes of each slot in $1. Videos whose counter shards are no longer updated come first, then the hottest videos.
-- It reads heads, so it must run in a snapshot.
-- Index: slots_pkey, changes_pkey, counter_shards_pkey.
-- Most rows read: 1025 * len($1) + 256 * 10 * $2.
-- Regions accessed: all.
WITH recent AS (
  SELECT c.video_id, count(*) AS heat, min(c.changed_at) AS first_at, max(c.changed_at) AS last_at
    FROM {{.Schema}}slots AS h
   INNER {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = h.slot AND c.log_offset >= h.next_offset - 1024 AND c.log_offset < h.next_offset
   WHERE h.slot = ANY ($1::INT8[]) AND c.changed_at > now() - INTERVAL '10 minutes'
   GROUP BY c.video_id ORDER BY heat DESC, last_at DESC LIMIT 10 * $2::INT8)
SELECT r.video_id FROM recent AS r
  LEFT {{.Lookup}}JOIN {{.Schema}}counter_shards AS s ON s.video_id = r.video_id
 GROUP BY r.video_id, r.heat, r.first_at, r.last_at
 ORDER BY coalesce(max(s.updated_at) < r.last_at - INTERVAL '10 seconds', r.first_at < now() - INTERVAL '10 seconds') DESC, r.heat DESC, r.last_at DESC
 LIMIT $2::INT8;
