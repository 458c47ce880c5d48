-- Raises and returns the incarnation of a node that starts. The incarnation is at least the Unix time, so it also rises after a restore.
-- Index: nodes_pkey.
-- Most rows read: 1.
-- Regions accessed: the primary.
INSERT INTO {{.Schema}}nodes (name, incarnation, started_at) VALUES ($1::TEXT, extract(epoch FROM now())::INT8, now())
    ON CONFLICT (name) DO UPDATE SET incarnation = greatest(nodes.incarnation + 1, excluded.incarnation), started_at = now()
RETURNING incarnation;
