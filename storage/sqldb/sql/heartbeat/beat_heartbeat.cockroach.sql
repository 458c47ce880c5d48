-- Checks that the database answers, and reads its clock and a table id that each restore changes. It writes nothing, because a follower read on CockroachDB reports the age of its data itself.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT clock_timestamp(), {{.Identity}};
