-- Count reads find the cursors of asynchronous slots. With synchronous counting, the index has no entry with the name 'counts'.
-- PostgreSQL has no such index: with as_of in an index, each update by the projector would leave dead index entries for count reads to visit.
CREATE INDEX CONCURRENTLY IF NOT EXISTS cursors_async ON {{.Schema}}cursors (name, slot, as_of) WHERE as_of < 'infinity';
