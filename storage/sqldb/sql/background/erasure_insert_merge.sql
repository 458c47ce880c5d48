-- Records a merge of the user with the hash $2 into the user with the hash $1. $3 is the encrypted old id.
-- Index: likewise_merges_pkey.
-- Most rows read: 0.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}likewise_merges (new_hash, old_hash, merged_at, sealed_id) VALUES ($1::TEXT, $2::TEXT, now(), $3::BYTEA);
