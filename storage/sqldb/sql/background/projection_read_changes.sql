-- How often each transition occurs for each counter shard, in the given ranges of the log. No range reaches beyond a committed head.
-- Index: changes_pkey.
-- Most rows read: sum($3) - sum($2) + len($1).
-- Regions accessed: the slot's.
SELECT c.video_id, c.counter_slot, c.previous, c.next, count(*)
  FROM unnest($1::INT8[], $2::INT8[], $3::INT8[]) AS q (slot, first_offset, next_offset)
 INNER {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = q.slot AND c.log_offset >= q.first_offset AND c.log_offset < q.next_offset
 GROUP BY c.video_id, c.counter_slot, c.previous, c.next;
