-- The last video that the background recount has checked. This position is stored once, in the cursor of slot 0.
-- Index: cursors_pkey.
-- Most rows read: 1.
-- Regions accessed: the slot's.
SELECT last_key FROM {{.Schema}}cursors WHERE name = 'reconcile' AND slot = 0;
