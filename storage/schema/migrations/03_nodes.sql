-- The incarnation of each node name. It rises with each start and orders the node's gossip messages.
CREATE TABLE IF NOT EXISTS {{.Schema}}nodes (
    name        TEXT        NOT NULL,
    incarnation INT8        NOT NULL,
    started_at  TIMESTAMPTZ NOT NULL,
    CONSTRAINT nodes_pkey PRIMARY KEY (name),
    CONSTRAINT nodes_incarnation_check CHECK (incarnation >= 1)
){{.Global}};
