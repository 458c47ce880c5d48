-- Starts an erasure with the cutoff $3, or starts it again. A request never ends or narrows an incomplete erasure.
-- Each request changes cutoff or due_at, so that erasure_complete notices the request. A later cutoff keeps the erasure's place in the job's queue.
-- It also removes the sealed id from the merges that the erasure covers. The row count assumes up to 100 merges of one old id.
-- Index: erasures_pkey, likewise_merges_by_old.
-- Most rows read: 101.
-- Regions accessed: the primary.
WITH forgotten AS (
    UPDATE {{.Schema}}likewise_merges SET sealed_id = NULL
     WHERE old_hash = $1::TEXT AND merged_at <= $3::TIMESTAMPTZ AND sealed_id IS NOT NULL
    RETURNING 1
)
INSERT INTO {{.Schema}}erasures AS e (user_hash, user_id, cutoff, due_at, retained_until) VALUES ($1::TEXT, $2::TEXT, $3::TIMESTAMPTZ, now(), now())
    ON CONFLICT (user_hash) DO UPDATE
   SET user_id = greatest(e.user_id, excluded.user_id), cutoff = greatest(e.cutoff, excluded.cutoff),
       due_at = CASE WHEN e.user_id <> '' AND excluded.cutoff > e.cutoff THEN e.due_at ELSE excluded.due_at END
RETURNING user_hash, user_id, cutoff, due_at, retained_until;
