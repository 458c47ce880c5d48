-- Up to 100 merges into the user with the hash $1, after the position ($2, $3).
-- Index: likewise_merges_pkey.
-- Most rows read: 100.
-- Regions accessed: the local replica.
SELECT old_hash, merged_at, sealed_id FROM {{.Schema}}likewise_merges
 WHERE new_hash = $1::TEXT AND (old_hash, merged_at) > ($2::TEXT, $3::TIMESTAMPTZ) ORDER BY old_hash, merged_at LIMIT 100;
