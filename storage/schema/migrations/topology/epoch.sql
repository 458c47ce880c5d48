-- Assigns the slots to these regions in a new epoch. Running nodes read the new epoch within seconds.
INSERT INTO {{.Schema}}topology (epoch, slot, region)
SELECT {{.Epoch}}, slot, {{.Homes "slot"}}
  FROM generate_series(0, 255) AS s (slot)
 WHERE (SELECT max(epoch) FROM {{.Schema}}topology) = {{.Before}}
    ON CONFLICT (epoch, slot) DO NOTHING;
