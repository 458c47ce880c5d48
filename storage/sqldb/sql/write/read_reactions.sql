-- The batch's reaction rows. They need no lock, because every transaction that writes them holds their slot's head.
-- The last column is true if an incomplete erasure covers the row.
-- Index: reactions_pkey, erasures_by_user.
-- Most rows read: 2 * len($1).
-- Regions accessed: the slot's.
SELECT r.slot, r.video_id, r.user_id, r.reaction, r.version, r.counter_slot, r.updated_at, coalesce(r.updated_at < e.cutoff, false)
  FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[]) AS q (slot, video_id, user_id)
 INNER {{.Lookup}}JOIN {{.Schema}}reactions AS r ON {{.Home "r"}}r.slot = q.slot AND r.video_id = q.video_id AND r.user_id = q.user_id
  LEFT {{.Lookup}}JOIN {{.Schema}}erasures AS e ON e.user_id = r.user_id AND e.user_id <> '';
