-- Placements that were begun. A number is given once, so that a column means the same in every table, whoever goes on with a move or gives it up.
CREATE TABLE IF NOT EXISTS {{.Schema}}moves (
    placement  INT8        NOT NULL,
    slot       INT8        NOT NULL,
    region     TEXT        NOT NULL,
    created_at TIMESTAMPTZ NOT NULL DEFAULT now(),
    CONSTRAINT moves_pkey PRIMARY KEY (placement, slot),
    CONSTRAINT moves_placement_check CHECK (placement >= 2),
    CONSTRAINT moves_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT moves_region_check CHECK (region <> '')
){{.Global}};
