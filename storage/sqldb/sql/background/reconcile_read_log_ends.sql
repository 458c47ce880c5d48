-- The offset after the last change of each slot, or 0 if the slot's head is missing. It reads heads, so it must run in a snapshot.
-- Index: slots_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
SELECT coalesce(h.next_offset, 0) FROM unnest($1::INT8[]) WITH ORDINALITY AS q (slot, place)
  LEFT {{.Lookup}}JOIN {{.Schema}}slots AS h ON h.slot = q.slot
 ORDER BY q.place;
