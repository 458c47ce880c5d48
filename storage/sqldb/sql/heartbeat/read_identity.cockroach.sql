-- The id of the table counter_shards, as a job or a read of the topology sees it. A restore changes the id, and an earlier snapshot has the old id.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT {{.Identity}};
