-- The placements that were started.
-- A number is never reused, so its column has one meaning in every table, even if another process resumes or abandons the move.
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
