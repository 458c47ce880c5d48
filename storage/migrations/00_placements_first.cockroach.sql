-- Placement 1, whole or not at all; whoever comes second leaves it as it is.
INSERT INTO {{.Schema}}placements (placement, slot, region)
SELECT 1, slot, {{.Homes "slot"}}
  FROM generate_series(0, 255) AS s (slot)
 WHERE NOT EXISTS (SELECT 1 FROM {{.Schema}}placements)
    ON CONFLICT (placement, slot) DO NOTHING;
