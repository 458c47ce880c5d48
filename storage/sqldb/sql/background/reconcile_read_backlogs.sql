-- For each asynchronous slot, the range of the log that the counter shards do not include yet. A missing head counts as 0, so the caller detects a gap.
-- It reads heads, so it must run in a snapshot.
-- Index: cursors_pkey, slots_pkey.
-- Most rows read: 2 * 256.
-- Regions accessed: all.
SELECT k.slot, k.next_offset, coalesce(h.next_offset, 0)
  FROM {{.Schema}}cursors AS k
  LEFT {{.Lookup}}JOIN {{.Schema}}slots AS h ON h.slot = k.slot
 WHERE k.name = 'counts' AND k.as_of < 'infinity';
