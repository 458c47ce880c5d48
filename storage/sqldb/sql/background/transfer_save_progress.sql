-- Stores the progress of an unfinished import.
-- Index: likewise_imports_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
UPDATE {{.Schema}}likewise_imports SET last_line = $2::INT8, finished = $3::BOOL, deleted = $4::JSONB WHERE file_hash = $1::TEXT AND NOT finished;
