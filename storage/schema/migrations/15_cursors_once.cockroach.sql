-- Count reads also read the cursors, so old cursors must stay as long as old counter shards.
ALTER TABLE {{.Schema}}cursors CONFIGURE ZONE USING gc.ttlseconds = 3600;
