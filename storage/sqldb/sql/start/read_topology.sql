-- The region that serves each slot in the current epoch. The last column, the creation time of the table's first row, identifies the database.
-- Index: topology_pkey.
-- Most rows read: 256 + 2.
-- Regions accessed: the local replica.
SELECT epoch, slot, region, (SELECT created_at FROM {{.Schema}}topology ORDER BY epoch, slot LIMIT 1)
  FROM {{.Schema}}topology WHERE epoch = (SELECT max(epoch) FROM {{.Schema}}topology) ORDER BY slot;
