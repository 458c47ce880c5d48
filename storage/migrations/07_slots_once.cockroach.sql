-- A head has a new version with every batch; nobody reads old ones.
ALTER TABLE {{.Schema}}slots CONFIGURE ZONE USING gc.ttlseconds = 600;
