-- The region that stores each slot's rows.
-- The highest placement is the current one.
-- Each placement has its own column in every REGIONAL BY ROW table.
CREATE TABLE IF NOT EXISTS {{.Schema}}placements (
    placement  INT8        NOT NULL,
    slot       INT8        NOT NULL,
    region     TEXT        NOT NULL,
    created_at TIMESTAMPTZ NOT NULL DEFAULT now(),
    CONSTRAINT placements_pkey PRIMARY KEY (placement, slot),
    CONSTRAINT placements_placement_check CHECK (placement >= 1),
    CONSTRAINT placements_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT placements_region_check CHECK (region <> '')
){{.Global}};

-- Inserts placement 1 atomically. A later or concurrent migration leaves it unchanged.
INSERT INTO {{.Schema}}placements (placement, slot, region)
SELECT 1, slot, {{.Homes "slot"}}
  FROM generate_series(0, 255) AS s (slot)
 WHERE NOT EXISTS (SELECT 1 FROM {{.Schema}}placements)
    ON CONFLICT (placement, slot) DO NOTHING;
