-- The slot's counting mode. If it is true, a write leaves the counter shards to the projector.
ALTER TABLE {{.Schema}}slots ADD COLUMN IF NOT EXISTS counts_async BOOL NOT NULL DEFAULT false;
