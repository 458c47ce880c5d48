-- Records when a file was first imported, and returns its progress. $2 starts a finished import anew.
-- Index: likewise_imports_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}likewise_imports AS i (file_hash, started_at, last_line, finished) VALUES ($1::TEXT, now(), 0, false)
    ON CONFLICT (file_hash) DO UPDATE SET finished = i.finished AND NOT $2::BOOL,
       deleted = CASE WHEN i.finished AND $2::BOOL THEN excluded.deleted ELSE i.deleted END,
       started_at = CASE WHEN i.finished AND $2::BOOL THEN now() ELSE i.started_at END
RETURNING started_at, last_line, deleted, finished, now();
