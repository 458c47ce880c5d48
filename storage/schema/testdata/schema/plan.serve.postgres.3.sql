-- Assigns the slots to these regions in a new epoch. Running nodes read the new epoch within seconds.
INSERT INTO likewise.topology (epoch, slot, region)
SELECT 2, slot, CASE WHEN slot <= 85 THEN 'eu' WHEN slot <= 170 THEN 'us' WHEN slot <= 212 THEN 'eu' ELSE 'us' END
  FROM generate_series(0, 255) AS s (slot)
 WHERE (SELECT max(epoch) FROM likewise.topology) = 1
    ON CONFLICT (epoch, slot) DO NOTHING;

-- Note: Nodes in ap serve no slot once the new epoch is active. They keep running, can restart, and forward writes to the serving regions. They still serve reads, so keep them while clients call them.
