-- The creation time of the first topology, which identifies the database and all its copies, and the snapshot's time. Every write acknowledged before now() is in the snapshot.
-- Index: topology_pkey.
-- Most rows read: 1.
-- Regions accessed: the local replica.
SELECT created_at, now() FROM {{.Schema}}topology WHERE epoch = 1 AND slot = 0;
