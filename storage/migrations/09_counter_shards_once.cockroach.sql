-- How far back counts can be read in a region that is cut off.
ALTER TABLE {{.Schema}}counter_shards CONFIGURE ZONE USING gc.ttlseconds = 3600;
