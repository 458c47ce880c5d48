-- Up to 1,000 incomplete erasures at the steps $1 to $2, the most advanced first.
-- Index: erasures_pending.
-- Regions accessed: the local replica.
SELECT user_hash, user_id, salt, cutoff, step, requested_at FROM {{.Schema}}erasures
 WHERE user_id <> '' AND step >= $1::INT8 AND step <= $2::INT8 ORDER BY step DESC, requested_at LIMIT 1000;
