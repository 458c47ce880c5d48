-- Records a pending placement. Its number stays reserved for these regions, even if the move is abandoned.
INSERT INTO {{.Schema}}moves (placement, slot, region)
SELECT {{.Placement}}, slot, {{.Homes "slot"}}
  FROM generate_series(0, 255) AS s (slot)
 WHERE NOT EXISTS (SELECT 1 FROM {{.Schema}}moves WHERE placement >= {{.Placement}})
    ON CONFLICT (placement, slot) DO NOTHING;
