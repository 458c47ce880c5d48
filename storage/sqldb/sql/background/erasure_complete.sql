-- Completes the erasure that is due at $2 and has the cutoff $3, and forgets the user's id. $4 is the retention in seconds, or 0 if old rows are not deleted.
-- A newer request keeps the erasure incomplete.
-- Index: erasures_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
UPDATE {{.Schema}}erasures
   SET user_id = CASE WHEN due_at = $2::TIMESTAMPTZ AND cutoff = $3::TIMESTAMPTZ THEN '' ELSE user_id END,
       retained_until = CASE WHEN $4::FLOAT8 > 0 THEN now() + $4::FLOAT8 * INTERVAL '1 second' END
 WHERE user_hash = $1::TEXT
RETURNING user_hash, user_id, cutoff, due_at, retained_until;
