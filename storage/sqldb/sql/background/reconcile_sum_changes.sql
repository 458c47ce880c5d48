-- How often each transition occurs for each counter shard of the video $1, in the given ranges of the log. Changes of other videos get the counter slot -1, so that the caller can detect a gap.
-- Index: changes_pkey.
-- Most rows read: sum($4) - sum($3) + len($2).
-- Regions accessed: the slot's.
SELECT CASE WHEN c.video_id = $1::TEXT THEN c.counter_slot ELSE -1 END, c.previous, c.next, count(*)
  FROM unnest($2::INT8[], $3::INT8[], $4::INT8[]) AS q (slot, first_offset, next_offset)
 INNER {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = q.slot AND c.log_offset >= q.first_offset AND c.log_offset < q.next_offset
 GROUP BY 1, 2, 3;
