-- From here on these regions serve the slots. Running nodes read the higher epoch within seconds.
INSERT INTO public.topology (epoch, slot, region)
SELECT 2, slot, CASE WHEN slot <= 15 THEN 'asia-northeast1' WHEN slot <= 51 THEN 'us-east1' WHEN slot <= 102 THEN 'us-west1' WHEN slot <= 153 THEN 'europe-west1' WHEN slot <= 204 THEN 'europe-west4' ELSE 'asia-northeast1' END
  FROM generate_series(0, 255) AS s (slot)
 WHERE (SELECT max(epoch) FROM public.topology) = 1
    ON CONFLICT (epoch, slot) DO NOTHING;

-- Note: 16 slots are served by a region other than that of their rows: each of their writes crosses regions, there and back, until --move-rows moves them.
