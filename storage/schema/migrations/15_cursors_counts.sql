-- Every slot starts with synchronous counting, which has the as-of 'infinity' and ignores next_offset.
INSERT INTO {{.Schema}}cursors (name, slot, next_offset, as_of, updated_at)
SELECT 'counts', g, 1, 'infinity'::TIMESTAMPTZ, now() FROM generate_series(0, 255) AS t (g) ON CONFLICT (name, slot) DO NOTHING;
