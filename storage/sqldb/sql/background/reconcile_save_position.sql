-- Stores the last video that the background recount has checked, in the cursor of slot 0.
-- Index: cursors_pkey.
-- Most rows read: 1.
-- Regions accessed: the slot's.
UPDATE {{.Schema}}cursors SET last_key = $1::TEXT, updated_at = now() WHERE name = 'reconcile' AND slot = 0;
