-- Count reads find the cursors of asynchronous slots. With synchronous counting, the index has no entry with the name 'counts'.
CREATE INDEX CONCURRENTLY IF NOT EXISTS cursors_async ON {{.Schema}}cursors (name, slot, as_of) WHERE as_of < 'infinity';
