-- Reads the gateway's clock. CockroachDB needs no heartbeat row, because a follower read returns its own timestamp.
-- Index: none.
-- Regions: none.
SELECT clock_timestamp(), NULL::TIMESTAMPTZ;
