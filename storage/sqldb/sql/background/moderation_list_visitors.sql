-- The users and the times of the first $3 reactions of the users $1 to $2.
-- Index: reactions_by_user.
-- Most rows read: $3.
-- Regions accessed: all.
SELECT user_id, updated_at FROM {{.Schema}}reactions
 WHERE user_id >= $1::TEXT AND user_id <= $2::TEXT AND reaction <> 0 AND user_id <> '' ORDER BY user_id LIMIT $3::INT8;
