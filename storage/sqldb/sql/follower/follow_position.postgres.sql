-- The position of a hot standby. The count query follows in the same transaction, so its snapshot has reached this position.
-- Index: slots_pkey, cursors_pkey, videos_by_sequence.
-- Most rows read: 2 * 256 + 2.
-- Regions accessed: the local replica.
SELECT array_agg(e.next_offset ORDER BY e.slot) FROM {{.Position}} AS e;
