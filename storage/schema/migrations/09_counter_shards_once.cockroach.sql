-- Keeps old row versions for an hour. A region that is cut off can read counts that far back.
ALTER TABLE {{.Schema}}counter_shards CONFIGURE ZONE USING gc.ttlseconds = 3600;
