-- Who serves which slot, by the epoch in force. When the first row of all was written tells this database from others.
-- Index: topology_pkey.
-- Regions: the local replica.
SELECT epoch, slot, region, (SELECT created_at FROM {{.Schema}}topology ORDER BY epoch, slot LIMIT 1)
  FROM {{.Schema}}topology WHERE epoch = (SELECT max(epoch) FROM {{.Schema}}topology) ORDER BY slot;
