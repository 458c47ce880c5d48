-- For each asynchronous slot, the range of the log that the counter shards do not include yet.
-- Index: cursors_pkey, changes_pkey.
-- Regions accessed: all.
SELECT k.slot, k.next_offset, greatest(k.next_offset, {{.LogEnd "k.slot"}})
  FROM {{.Schema}}cursors AS k WHERE k.name = 'counts' AND k.as_of < 'infinity';
