-- For each slot in $1: the offsets and the times between which the sweeper with the cursor $2 may delete rows that are older than $3 seconds.
-- The times always include the rows that expired in the last minute: a row commits some seconds after its timestamp, so an earlier batch may have missed it.
-- The bounds exclude the changes that the projector has not read, and their tombstones. A new consumer of the log needs a bound here.
-- Index: cursors_pkey.
-- Most rows read: 2 * len($1).
-- Regions accessed: the slot's.
SELECT q.slot, coalesce(w.next_offset, 1), CASE WHEN k.as_of < 'infinity' THEN k.next_offset ELSE 9223372036854775807 END,
       least(now() - ($3::FLOAT8 + 60) * INTERVAL '1 second', coalesce(w.as_of, '1970-01-01')),
       least(now() - $3::FLOAT8 * INTERVAL '1 second', CASE WHEN $2::TEXT = 'sweep_tombstones' AND k.as_of < 'infinity' THEN k.as_of - INTERVAL '10 seconds' END)
  FROM unnest($1::INT8[]) AS q (slot)
 INNER {{.Lookup}}JOIN {{.Schema}}cursors AS k ON k.name = 'counts' AND k.slot = q.slot
  LEFT {{.Lookup}}JOIN {{.Schema}}cursors AS w ON w.name = $2::TEXT AND w.slot = q.slot;
