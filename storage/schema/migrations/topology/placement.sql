-- Activates the placement after the rows have moved: writes name the new regions, and each region serves the slots that it stores. Running nodes read the new epoch and placement within seconds.
WITH moved AS (
    INSERT INTO {{.Schema}}placements (placement, slot, region)
    SELECT placement, slot, region FROM {{.Schema}}moves
     WHERE placement = {{.Placement}} AND (SELECT max(placement) FROM {{.Schema}}placements) = {{.InForce}} AND (SELECT max(epoch) FROM {{.Schema}}topology) = {{.Before}}
        ON CONFLICT (placement, slot) DO NOTHING
    RETURNING slot, region)
INSERT INTO {{.Schema}}topology (epoch, slot, region)
SELECT {{.Epoch}}, slot, region FROM moved
    ON CONFLICT (epoch, slot) DO NOTHING;
