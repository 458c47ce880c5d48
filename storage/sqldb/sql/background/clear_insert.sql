-- Stores a clear, unless an earlier step has stored the clear.
-- Index: likewise_clears_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}likewise_clears (started_at, description) VALUES ($1::TIMESTAMPTZ, $2::TEXT) ON CONFLICT (started_at) DO NOTHING;
