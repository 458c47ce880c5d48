-- Starts an erasure, or starts it again. It is due for the background job after $5 seconds. A request never ends, narrows or postpones an incomplete erasure.
-- Each request changes cutoff or due_at, so that erasure_complete notices the request. A repeat ($3 is false) keeps the cutoff, and is due at once.
-- Index: erasures_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}erasures AS e (user_hash, user_id, undo_all, cutoff, due_at, retained_until) VALUES ($1::TEXT, $2::TEXT, $3::BOOL, $4::TIMESTAMPTZ, now() + $5::FLOAT8 * INTERVAL '1 second', now())
    ON CONFLICT (user_hash) DO UPDATE
   SET user_id = greatest(e.user_id, excluded.user_id), undo_all = e.undo_all OR excluded.undo_all,
       cutoff = greatest(e.cutoff, excluded.cutoff),
       due_at = CASE WHEN e.user_id <> '' AND excluded.undo_all THEN least(e.due_at, excluded.due_at) ELSE excluded.due_at END
RETURNING user_hash, user_id, undo_all, cutoff, due_at, retained_until;
