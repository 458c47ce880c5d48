-- The cursor and the committed head of asynchronous slots: of the slots $1, and of slots whose cursor was not written for $2 seconds. now() is taken before the snapshot, so every write acknowledged before now() lies before its head.
-- Index: cursors_pkey, cursors_async, slots_pkey.
-- Most rows read: 2 * 256.
-- Regions accessed: all.
SELECT k.slot, k.next_offset, k.as_of, s.next_offset, now()
  FROM {{.Schema}}cursors AS k
 INNER {{.Lookup}}JOIN {{.Schema}}slots AS s ON s.slot = k.slot
 WHERE k.name = 'counts' AND k.as_of < 'infinity'
   AND (k.slot = ANY ($1::INT8[]) OR k.updated_at < now() - $2::FLOAT8 * INTERVAL '1 second');
