-- Inserts placement 1 atomically. A later or concurrent migration leaves it unchanged.
INSERT INTO {{.Schema}}placements (placement, slot, region)
SELECT 1, slot, {{.Homes "slot"}}
  FROM generate_series(0, 255) AS s (slot)
 WHERE NOT EXISTS (SELECT 1 FROM {{.Schema}}placements)
    ON CONFLICT (placement, slot) DO NOTHING;
