-- The time until the next row expires, if changes stay for $1 seconds, and tombstones, clears and empty counter shards for $2 seconds. Only an idle node sends this statement.
-- The result is at most 10 minutes, so that the node notices a step of the clock or an edit by SQL.
-- Index: slots_pkey, changes_pkey, reactions_tombstones, idempotency_by_expiry, counter_shards_pkey, likewise_clears_pkey, likewise_cleared_reactions_pkey.
-- Most rows read: 5 * 256 + 2 + all_shards.
-- Regions accessed: the primary.
SELECT least(
         min((SELECT c.changed_at FROM {{.Schema}}changes AS c WHERE c.slot = s.slot
                 AND c.log_offset = (SELECT min(f.log_offset) FROM {{.Schema}}changes AS f WHERE f.slot = s.slot))) + $1::FLOAT8 * INTERVAL '1 second',
         min((SELECT min(r.updated_at) FROM {{.Schema}}reactions AS r WHERE r.slot = s.slot AND r.reaction = 0)) + $2::FLOAT8 * INTERVAL '1 second',
         min((SELECT min(i.expires_at) FROM {{.Schema}}idempotency AS i WHERE i.slot = s.slot AND i.key <> '')),
         (SELECT min(updated_at) FROM {{.Schema}}counter_shards WHERE video_id >= '' AND likes = 0 AND dislikes = 0) + $2::FLOAT8 * INTERVAL '1 second',
         (SELECT min(started_at) FROM {{.Schema}}likewise_clears WHERE started_at >= TIMESTAMPTZ '1970-01-01') + $2::FLOAT8 * INTERVAL '1 second',
         (SELECT min(started_at) FROM {{.Schema}}likewise_cleared_reactions WHERE started_at >= TIMESTAMPTZ '1970-01-01') + $2::FLOAT8 * INTERVAL '1 second',
         now() + INTERVAL '10 minutes') - now()
  FROM {{.Schema}}slots AS s WHERE s.slot >= 0;
