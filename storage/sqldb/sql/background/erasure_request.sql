-- Starts an erasure, or starts it again. An incomplete erasure keeps its salt, so that its pseudonyms stay the same. A request without a user id never ends an incomplete erasure.
-- Index: erasures_pkey.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}erasures AS e (user_hash, user_id, salt, cutoff, step, requested_at) VALUES ($1::TEXT, $2::TEXT, $3::TEXT, $4::TIMESTAMPTZ, $5::INT8, now())
    ON CONFLICT (user_hash) DO UPDATE
   SET user_id = greatest(e.user_id, excluded.user_id), salt = CASE WHEN e.salt = '' THEN excluded.salt ELSE e.salt END,
       cutoff = greatest(e.cutoff, excluded.cutoff), step = least(e.step, excluded.step), requested_at = excluded.requested_at;
