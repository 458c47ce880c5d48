-- Copies of every table come to southamerica-east1.
ALTER DATABASE "likewise" ADD REGION IF NOT EXISTS "southamerica-east1";

-- From here on these regions serve the slots. Running nodes read the higher epoch within seconds.
INSERT INTO public.topology (epoch, slot, region)
SELECT 2, slot, CASE WHEN slot <= 42 THEN 'us-east1' WHEN slot <= 51 THEN 'southamerica-east1' WHEN slot <= 94 THEN 'us-west1' WHEN slot <= 102 THEN 'southamerica-east1' WHEN slot <= 145 THEN 'europe-west1' WHEN slot <= 153 THEN 'southamerica-east1' WHEN slot <= 196 THEN 'europe-west4' WHEN slot <= 204 THEN 'southamerica-east1' WHEN slot <= 246 THEN 'asia-northeast1' ELSE 'southamerica-east1' END
  FROM generate_series(0, 255) AS s (slot)
 WHERE (SELECT max(epoch) FROM public.topology) = 1
    ON CONFLICT (epoch, slot) DO NOTHING;

-- Note: Have nodes in southamerica-east1 once the new epoch is in force. Until they are up, the next region serves their slots.

-- Note: 42 slots are served by a region other than that of their rows: each of their writes crosses regions, there and back, until --move-rows moves them.
