-- Checks that the database answers, and reads its clock. On PostgreSQL the heartbeat also writes the time, so that a replica can state the age of its data. A follower read on CockroachDB reports that age itself.
-- Index: none.
-- Regions accessed: none.
SELECT clock_timestamp(), NULL::TIMESTAMPTZ;
