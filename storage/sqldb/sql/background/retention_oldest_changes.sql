-- For each slot in $1 with a change: how many seconds ago its oldest change reached the age of $2 seconds.
-- Index: changes_pkey, cursors_pkey.
-- Regions accessed: the slot's.
SELECT q.slot, extract(epoch FROM now() - oldest.changed_at)::FLOAT8 - $2::FLOAT8
  FROM unnest($1::INT8[]) AS q (slot),
       LATERAL (SELECT changed_at FROM {{.Schema}}changes WHERE slot = q.slot AND log_offset >= {{.LogStart "q.slot"}} ORDER BY log_offset LIMIT 1) AS oldest;
