-- How often a node of this name has started.
-- Index: nodes_pkey.
-- Regions: the primary.
INSERT INTO {{.Schema}}nodes (name, incarnation, started_at) VALUES ($1::TEXT, 1, now())
    ON CONFLICT (name) DO UPDATE SET incarnation = nodes.incarnation + 1, started_at = now()
RETURNING incarnation;
