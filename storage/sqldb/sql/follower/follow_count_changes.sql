-- One row with the snapshot's as-of and position, the counter shards that changed after the position $1, and the videos to read again.
-- If there are more than $2 updates, the statement reads no change. The log has no gaps, so a missing change was deleted by retention.
-- $3 is NULL, except on a hot standby. There the as-of is NULL unless the heartbeat has the identity $3.
-- A position has 259 elements: a timestamp, the sequence numbers of videos and of audits, and an offset for each slot.
-- Index: slots_pkey, cursors_pkey, cursors_async, changes_pkey, counter_shards_pkey, videos_by_sequence, audits_by_sequence.
-- Most rows read: 2 * $2 + 3 * 256 + 3.
-- Regions accessed: all, by local replicas.
WITH ranges AS MATERIALIZED (
  SELECT e.slot, ($1::INT8[])[e.slot + 4] AS first_offset, e.next_offset FROM {{.Position}} AS e),
total AS MATERIALIZED (
  SELECT array_agg(next_offset ORDER BY slot) AS next_position, sum(greatest(next_offset - first_offset, 0))::INT8 AS updates,
         count(first_offset) = 259 AND sum(greatest(next_offset - first_offset, 0))::INT8 <= $2::INT8 AS readable
    FROM ranges),
due AS MATERIALIZED (
  SELECT slot, first_offset, next_offset FROM ranges WHERE slot >= 0 AND first_offset < next_offset AND (SELECT readable FROM total)),
changed AS MATERIALIZED (
  SELECT k.video_id, k.counter_slot, k.found, s.likes, s.dislikes, s.rev
    FROM (SELECT c.video_id, c.counter_slot, count(*) AS found
            FROM due AS q
           INNER {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = q.slot AND c.log_offset >= q.first_offset AND c.log_offset < q.next_offset
           GROUP BY c.video_id, c.counter_slot) AS k
    LEFT {{.Lookup}}JOIN {{.Schema}}counter_shards AS s ON s.video_id = k.video_id AND s.counter_slot = k.counter_slot),
outdated AS MATERIALIZED (
  SELECT video_id FROM changed WHERE rev IS NULL
   UNION ALL
  SELECT video_id FROM {{.Schema}}videos
   WHERE sequence_number >= ($1::INT8[])[2] AND sequence_number < ($1::INT8[])[2] + $2::INT8 AND (SELECT readable FROM total)
   UNION ALL
  SELECT video_id FROM {{.Schema}}audits
   WHERE sequence_number >= ($1::INT8[])[3] AND sequence_number < ($1::INT8[])[3] + $2::INT8 AND (SELECT readable FROM total))
SELECT CASE WHEN $3::TEXT IS NULL THEN now()
       {{- if not .Dialect.FollowerReads}}
            WHEN pg_is_in_recovery() THEN (SELECT h.beat_at FROM {{.Schema}}heartbeat AS h WHERE h.name = 'primary' AND h.identity = $3::TEXT)
       {{- end}} END AS as_of,
       {{.ProjectedAsOf}}, t.next_position, t.updates,
       t.readable AND (SELECT coalesce(sum(found), 0) FROM changed) = (SELECT coalesce(sum(next_offset - first_offset), 0) FROM due),
       (SELECT array_agg(DISTINCT video_id) FROM outdated), shards.video_ids, shards.counter_slots, shards.likes, shards.dislikes, shards.revs
  FROM total AS t,
       (SELECT array_agg(video_id) AS video_ids, array_agg(counter_slot) AS counter_slots,
               array_agg(likes) AS likes, array_agg(dislikes) AS dislikes, array_agg(rev) AS revs
          FROM changed WHERE rev IS NOT NULL) AS shards
  {{- with .Dialect.FollowAt}} AS OF SYSTEM TIME {{.}}{{end}};
