-- The offset after the last change of each slot, without reading its head.
-- Index: changes_pkey, cursors_pkey.
-- Regions accessed: the slot's.
SELECT {{.LogEnd "q.slot"}} FROM unnest($1::INT8[]) WITH ORDINALITY AS q (slot, place) ORDER BY q.place;
