-- The sweeper finds tombstones by their age.
CREATE INDEX CONCURRENTLY IF NOT EXISTS reactions_tombstones ON {{.Schema}}reactions (slot, updated_at) WHERE reaction = 0;
