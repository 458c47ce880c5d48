-- The region that serves each slot. The highest epoch is the current one.
CREATE TABLE IF NOT EXISTS {{.Schema}}topology (
    epoch      INT8        NOT NULL,
    slot       INT8        NOT NULL,
    region     TEXT        NOT NULL,
    created_at TIMESTAMPTZ NOT NULL DEFAULT now(),
    CONSTRAINT topology_pkey PRIMARY KEY (epoch, slot),
    CONSTRAINT topology_epoch_check CHECK (epoch >= 1),
    CONSTRAINT topology_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT topology_region_check CHECK (region <> '')
){{.Global}};

-- Inserts epoch 1 atomically. A later or concurrent migration leaves it unchanged.
INSERT INTO {{.Schema}}topology (epoch, slot, region)
SELECT 1, slot, {{.Homes "slot"}}
  FROM generate_series(0, 255) AS s (slot)
 WHERE NOT EXISTS (SELECT 1 FROM {{.Schema}}topology)
    ON CONFLICT (epoch, slot) DO NOTHING;
