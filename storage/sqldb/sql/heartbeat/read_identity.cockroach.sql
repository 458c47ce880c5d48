-- The database's identity, as the transaction of a job sees it. A snapshot from before a restore has the old identity.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT {{.Identity}};
