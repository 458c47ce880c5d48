-- Assigns the slots to these regions in a new epoch. Running nodes read the new epoch within seconds.
INSERT INTO likewise.topology (epoch, slot, region)
SELECT 2, slot, CASE WHEN slot <= 15 THEN 'asia-northeast1' WHEN slot <= 85 THEN 'us-east1' WHEN slot <= 170 THEN 'europe-west1' ELSE 'asia-northeast1' END
  FROM generate_series(0, 255) AS s (slot)
 WHERE (SELECT max(epoch) FROM likewise.topology) = 1
    ON CONFLICT (epoch, slot) DO NOTHING;

-- Note: 16 slots are served by a region that does not store their rows: each of their writes crosses regions until --move-rows moves the rows.
