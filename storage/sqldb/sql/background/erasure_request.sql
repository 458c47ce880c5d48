-- Starts an erasure, or starts it again. A request never ends or narrows an incomplete erasure.
-- Index: erasures_pkey.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}erasures AS e (user_hash, user_id, undo_all, cutoff, requested_at, retained_until) VALUES ($1::TEXT, $2::TEXT, $3::BOOL, $4::TIMESTAMPTZ, now(), now())
    ON CONFLICT (user_hash) DO UPDATE
   SET user_id = greatest(e.user_id, excluded.user_id), undo_all = e.undo_all OR excluded.undo_all,
       cutoff = greatest(e.cutoff, excluded.cutoff), requested_at = excluded.requested_at
RETURNING user_hash, user_id, undo_all, cutoff, requested_at, retained_until;
