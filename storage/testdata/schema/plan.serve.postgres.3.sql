-- From here on these regions serve the slots. Running nodes read the higher epoch within seconds.
INSERT INTO public.topology (epoch, slot, region)
SELECT 2, slot, CASE WHEN slot <= 85 THEN 'eu' WHEN slot <= 170 THEN 'us' WHEN slot <= 212 THEN 'eu' ELSE 'us' END
  FROM generate_series(0, 255) AS s (slot)
 WHERE (SELECT max(epoch) FROM public.topology) = 1
    ON CONFLICT (epoch, slot) DO NOTHING;

-- Note: Nodes in ap serve no slot once the new epoch is in force. They go on, and start again, as front doors that send writes to the regions that serve; stop them when nobody calls them any more.
