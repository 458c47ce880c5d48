-- Replicates every table to southamerica-east1.
ALTER DATABASE "likewise" ADD REGION IF NOT EXISTS "southamerica-east1";

-- Replicates every table to us-west4.
ALTER DATABASE "likewise" ADD REGION IF NOT EXISTS "us-west4";

-- Assigns the slots to these regions in a new epoch. Running nodes read the new epoch within seconds.
INSERT INTO likewise.topology (epoch, slot, region)
SELECT 2, slot, CASE WHEN slot <= 36 THEN 'us-east1' WHEN slot <= 51 THEN 'southamerica-east1' WHEN slot <= 88 THEN 'us-west1' WHEN slot <= 102 THEN 'southamerica-east1' WHEN slot <= 139 THEN 'europe-west1' WHEN slot <= 146 THEN 'southamerica-east1' WHEN slot <= 153 THEN 'us-west4' WHEN slot <= 190 THEN 'europe-west4' WHEN slot <= 204 THEN 'us-west4' WHEN slot <= 240 THEN 'asia-northeast1' ELSE 'us-west4' END
  FROM generate_series(0, 255) AS s (slot)
 WHERE (SELECT max(epoch) FROM likewise.topology) = 1
    ON CONFLICT (epoch, slot) DO NOTHING;

-- Note: Run nodes in southamerica-east1, us-west4 once the new epoch is active. Until they are up, the next region serves their slots.

-- Note: 72 slots are served by a region that does not store their rows: each of their writes crosses regions until --move-rows moves the rows.
