-- Opens reactions to the change that follows, where the version locks tables.
ALTER TABLE public."reactions" SET (schema_locked = false);

-- The rows of reactions move.
-- This rewrites reactions.
ALTER TABLE public."reactions" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Where each row of counter_shards is to lie.
-- This rewrites counter_shards.
ALTER TABLE public."counter_shards" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN counter_slot <= 63 THEN 'us-east1' WHEN counter_slot <= 85 THEN 'southamerica-east1' WHEN counter_slot <= 149 THEN 'europe-west1' WHEN counter_slot <= 170 THEN 'southamerica-east1' WHEN counter_slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Opens counter_shards to the change that follows, where the version locks tables.
ALTER TABLE public."counter_shards" SET (schema_locked = false);

-- The rows of counter_shards move.
-- This rewrites counter_shards.
ALTER TABLE public."counter_shards" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Where each row of changes is to lie.
-- This rewrites changes.
ALTER TABLE public."changes" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 63 THEN 'us-east1' WHEN slot <= 85 THEN 'southamerica-east1' WHEN slot <= 149 THEN 'europe-west1' WHEN slot <= 170 THEN 'southamerica-east1' WHEN slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Opens changes to the change that follows, where the version locks tables.
ALTER TABLE public."changes" SET (schema_locked = false);

-- The rows of changes move.
-- This rewrites changes.
ALTER TABLE public."changes" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Where each row of idempotency is to lie.
-- This rewrites idempotency.
ALTER TABLE public."idempotency" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 63 THEN 'us-east1' WHEN slot <= 85 THEN 'southamerica-east1' WHEN slot <= 149 THEN 'europe-west1' WHEN slot <= 170 THEN 'southamerica-east1' WHEN slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Opens idempotency to the change that follows, where the version locks tables.
ALTER TABLE public."idempotency" SET (schema_locked = false);

-- The rows of idempotency move.
-- This rewrites idempotency.
ALTER TABLE public."idempotency" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Where each row of cursors is to lie.
-- This rewrites cursors.
ALTER TABLE public."cursors" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 63 THEN 'us-east1' WHEN slot <= 85 THEN 'southamerica-east1' WHEN slot <= 149 THEN 'europe-west1' WHEN slot <= 170 THEN 'southamerica-east1' WHEN slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Opens cursors to the change that follows, where the version locks tables.
ALTER TABLE public."cursors" SET (schema_locked = false);

-- The rows of cursors move.
-- This rewrites cursors.
ALTER TABLE public."cursors" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Where each row of audits is to lie.
-- This rewrites audits.
ALTER TABLE public."audits" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN counter_slot <= 63 THEN 'us-east1' WHEN counter_slot <= 85 THEN 'southamerica-east1' WHEN counter_slot <= 149 THEN 'europe-west1' WHEN counter_slot <= 170 THEN 'southamerica-east1' WHEN counter_slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Opens audits to the change that follows, where the version locks tables.
ALTER TABLE public."audits" SET (schema_locked = false);

-- The rows of audits move.
-- This rewrites audits.
ALTER TABLE public."audits" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- The rows have moved: writes name their new regions from now on, and the regions serve the slots that they hold. Running nodes read the higher epoch and both within seconds.
WITH moved AS (
    INSERT INTO public.placements (placement, slot, region)
    SELECT placement, slot, region FROM public.moves
     WHERE placement = 2 AND (SELECT max(placement) FROM public.placements) = 1 AND (SELECT max(epoch) FROM public.topology) = 1
        ON CONFLICT (placement, slot) DO NOTHING
    RETURNING slot, region)
INSERT INTO public.topology (epoch, slot, region)
SELECT 2, slot, region FROM moved
    ON CONFLICT (epoch, slot) DO NOTHING;

-- Note: Have nodes in southamerica-east1 once the new epoch is in force. Until they are up, the next region serves their slots.

-- Note: This rewrites reactions, counter_shards, changes, idempotency, cursors, audits: every row is read and written again, which takes hours where there are billions, up to three times their space meanwhile, and capacity that requests would have. Nodes go on to serve. Look at SHOW JOBS.

-- Note: When all nodes have read the new epoch, the same plan drops the old columns.
