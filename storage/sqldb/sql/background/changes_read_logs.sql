-- For each slot in $1: the first offset of its log, its head, the time of its newest swept change, and its change at the offset in $2, if that change exists.
-- Index: slots_pkey, cursors_pkey, changes_pkey.
-- Most rows read: 3 * len($1).
-- Regions accessed: all, by local replicas.
SELECT coalesce(w.next_offset, 1), s.next_offset, w.as_of, c.attempt_id, c.changed_at
  FROM unnest($1::INT8[], $2::INT8[]) WITH ORDINALITY AS q (slot, log_offset, place)
 INNER {{.Lookup}}JOIN {{.Schema}}slots AS s ON s.slot = q.slot
  LEFT {{.Lookup}}JOIN {{.Schema}}cursors AS w ON w.name = 'sweep_changes' AND w.slot = q.slot
  LEFT {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = q.slot AND c.log_offset = q.log_offset
 ORDER BY q.place;
