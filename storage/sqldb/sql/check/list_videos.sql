-- The next videos after $1 that have a reaction or a counter shard in the slots $3, at most $2. The result is empty only at the end.
-- It reads a bounded number of rows from each slot of reactions and from counter_shards. It stops at the first video where one of these reads reached its bound.
-- "+ 0" keeps the scan of counter_shards in key order.
-- Index: reactions_pkey, counter_shards_pkey.
-- Regions accessed: all.
WITH found AS (
  SELECT q.slot AS source, r.video_id, 32 AS bound FROM unnest($3::INT8[]) AS q (slot),
         LATERAL (SELECT video_id FROM {{.Schema}}reactions WHERE slot = q.slot AND video_id > $1::TEXT ORDER BY video_id LIMIT 32) AS r
   UNION ALL
  (SELECT -1, video_id, 2048 FROM {{.Schema}}counter_shards WHERE video_id > $1::TEXT AND counter_slot + 0 = ANY ($3::INT8[]) ORDER BY video_id LIMIT 2048))
SELECT DISTINCT video_id FROM found
 WHERE video_id <= coalesce((SELECT max(video_id) FROM found GROUP BY source, bound HAVING count(*) = bound ORDER BY 1 LIMIT 1), video_id)
 ORDER BY video_id LIMIT $2::INT8;
