-- The last video that the walk through all videos has checked.
-- Index: cursors_pkey.
-- Regions: the slot's.
SELECT last_key FROM {{.Schema}}cursors WHERE name = 'reconcile' AND slot = 0;
