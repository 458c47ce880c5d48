-- Copies of every table come to southamerica-east1.
ALTER DATABASE "likewise" ADD REGION IF NOT EXISTS "southamerica-east1";

-- From here on these regions serve the slots. Running nodes read the higher epoch within seconds.
INSERT INTO public.topology (epoch, slot, region)
SELECT 2, slot, CASE WHEN slot <= 63 THEN 'us-east1' WHEN slot <= 85 THEN 'southamerica-east1' WHEN slot <= 149 THEN 'europe-west1' WHEN slot <= 170 THEN 'southamerica-east1' WHEN slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END
  FROM generate_series(0, 255) AS s (slot)
 WHERE (SELECT max(epoch) FROM public.topology) = 1
    ON CONFLICT (epoch, slot) DO NOTHING;

-- Note: Have nodes in southamerica-east1 once the new epoch is in force. Until they are up, the next region serves their slots.

-- Note: 64 slots are served by a region other than that of their rows: each of their writes crosses regions, there and back, until --move-rows moves them.
