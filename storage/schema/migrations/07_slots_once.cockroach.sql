-- Every batch writes a new version of a head. Only short snapshot reads need old versions, so these versions can expire early.
ALTER TABLE {{.Schema}}slots CONFIGURE ZONE USING gc.ttlseconds = 600;
