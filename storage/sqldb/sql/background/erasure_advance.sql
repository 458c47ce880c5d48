-- Moves an erasure from step $3 to step $4, unless it was requested again meanwhile. The last step forgets the user's id.
-- Index: erasures_pkey.
-- Regions accessed: the primary.
UPDATE {{.Schema}}erasures
   SET step = $4::INT8, user_id = CASE WHEN $4::INT8 < 256 THEN user_id ELSE '' END, salt = CASE WHEN $4::INT8 < 256 THEN salt ELSE '' END
 WHERE user_hash = $1::TEXT AND requested_at = $2::TIMESTAMPTZ AND step = $3::INT8;
