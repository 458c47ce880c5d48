-- Counts up to 10,000 records of the clear $1, of the users from $2 to $3.
-- Index: likewise_cleared_reactions_pkey.
-- Most rows read: 10000.
-- Regions accessed: all.
SELECT count(*) FROM (
  SELECT 1 FROM {{.Schema}}likewise_cleared_reactions
   WHERE started_at = $1::TIMESTAMPTZ AND user_id BETWEEN $2::TEXT AND $3::TEXT ORDER BY user_id LIMIT 10000) AS records;
