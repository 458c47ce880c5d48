-- Starts an erasure with the cutoff $3, or starts it again. A request never ends or narrows an incomplete erasure.
-- Each request changes cutoff or due_at, so that erasure_complete notices the request. A later cutoff keeps the erasure's place in the job's queue.
-- Index: erasures_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}erasures AS e (user_hash, user_id, cutoff, due_at, retained_until) VALUES ($1::TEXT, $2::TEXT, $3::TIMESTAMPTZ, now(), now())
    ON CONFLICT (user_hash) DO UPDATE
   SET user_id = greatest(e.user_id, excluded.user_id), cutoff = greatest(e.cutoff, excluded.cutoff),
       due_at = CASE WHEN e.user_id <> '' AND excluded.cutoff > e.cutoff THEN e.due_at ELSE excluded.due_at END
RETURNING user_hash, user_id, cutoff, due_at, retained_until;
