-- Locks the cursor for a switch of the counting mode. The switch holds the head, so it must not wait for a projector. No row: the cursor is locked.
-- Index: cursors_pkey.
-- Most rows read: 1.
-- Regions accessed: the slot's.
SELECT next_offset FROM {{.Schema}}cursors WHERE name = 'counts' AND slot = $1::INT8 FOR UPDATE SKIP LOCKED;
