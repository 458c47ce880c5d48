-- The end of a batch of up to $5 changes between the offsets $2 and $3. The batch ends at the first change after the time $4, so that the log keeps no gap.
-- Index: changes_pkey.
-- Most rows read: $5.
-- Regions accessed: the slot's.
SELECT coalesce(min(log_offset) FILTER (WHERE changed_at > $4::TIMESTAMPTZ), max(log_offset) + 1, $2::INT8)
  FROM (SELECT log_offset, changed_at FROM {{.Schema}}changes
         WHERE slot = $1::INT8 AND log_offset >= $2::INT8 AND log_offset < $3::INT8 ORDER BY log_offset LIMIT $5::INT8) AS oldest;
