-- A video's likes, dislikes and rows in some slots, for each counter shard. It stops after $3 rows.
-- Index: reactions_pkey.
-- Most rows read: min($3, video_rows).
-- Regions accessed: the slot's.
SELECT counter_slot, count(*) FILTER (WHERE reaction = 1), count(*) FILTER (WHERE reaction = 2), count(*)
  FROM (SELECT counter_slot, reaction FROM {{.Schema}}reactions WHERE slot = ANY ($2::INT8[]) AND video_id = $1::TEXT LIMIT $3::INT8) AS r
 GROUP BY counter_slot;
