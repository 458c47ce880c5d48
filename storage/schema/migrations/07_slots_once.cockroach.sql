-- Every batch writes a new version of a head. Old versions are never read, so they can expire early.
ALTER TABLE {{.Schema}}slots CONFIGURE ZONE USING gc.ttlseconds = 600;
