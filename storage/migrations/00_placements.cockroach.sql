-- Where the rows of a slot lie. The highest placement is in force; each has a column of its own in every table by row.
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
