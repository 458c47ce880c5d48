-- Unlocks the schema of reactions for the next step, on versions that lock tables.
ALTER TABLE likewise."reactions" SET (schema_locked = false);

-- Moves the rows of reactions.
-- This rewrites reactions.
ALTER TABLE likewise."reactions" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Computes the new region of each row of counter_shards.
-- This rewrites counter_shards.
ALTER TABLE likewise."counter_shards" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN counter_slot <= 63 THEN 'us-east1' WHEN counter_slot <= 85 THEN 'southamerica-east1' WHEN counter_slot <= 149 THEN 'europe-west1' WHEN counter_slot <= 170 THEN 'southamerica-east1' WHEN counter_slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Unlocks the schema of counter_shards for the next step, on versions that lock tables.
ALTER TABLE likewise."counter_shards" SET (schema_locked = false);

-- Moves the rows of counter_shards.
-- This rewrites counter_shards.
ALTER TABLE likewise."counter_shards" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Computes the new region of each row of changes.
-- This rewrites changes.
ALTER TABLE likewise."changes" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 63 THEN 'us-east1' WHEN slot <= 85 THEN 'southamerica-east1' WHEN slot <= 149 THEN 'europe-west1' WHEN slot <= 170 THEN 'southamerica-east1' WHEN slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Unlocks the schema of changes for the next step, on versions that lock tables.
ALTER TABLE likewise."changes" SET (schema_locked = false);

-- Moves the rows of changes.
-- This rewrites changes.
ALTER TABLE likewise."changes" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Computes the new region of each row of idempotency.
-- This rewrites idempotency.
ALTER TABLE likewise."idempotency" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 63 THEN 'us-east1' WHEN slot <= 85 THEN 'southamerica-east1' WHEN slot <= 149 THEN 'europe-west1' WHEN slot <= 170 THEN 'southamerica-east1' WHEN slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Unlocks the schema of idempotency for the next step, on versions that lock tables.
ALTER TABLE likewise."idempotency" SET (schema_locked = false);

-- Moves the rows of idempotency.
-- This rewrites idempotency.
ALTER TABLE likewise."idempotency" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Computes the new region of each row of cursors.
-- This rewrites cursors.
ALTER TABLE likewise."cursors" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 63 THEN 'us-east1' WHEN slot <= 85 THEN 'southamerica-east1' WHEN slot <= 149 THEN 'europe-west1' WHEN slot <= 170 THEN 'southamerica-east1' WHEN slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Unlocks the schema of cursors for the next step, on versions that lock tables.
ALTER TABLE likewise."cursors" SET (schema_locked = false);

-- Moves the rows of cursors.
-- This rewrites cursors.
ALTER TABLE likewise."cursors" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Computes the new region of each row of audits.
-- This rewrites audits.
ALTER TABLE likewise."audits" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN counter_slot <= 63 THEN 'us-east1' WHEN counter_slot <= 85 THEN 'southamerica-east1' WHEN counter_slot <= 149 THEN 'europe-west1' WHEN counter_slot <= 170 THEN 'southamerica-east1' WHEN counter_slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Unlocks the schema of audits for the next step, on versions that lock tables.
ALTER TABLE likewise."audits" SET (schema_locked = false);

-- Moves the rows of audits.
-- This rewrites audits.
ALTER TABLE likewise."audits" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Computes the new region of each row of likewise_cleared_reactions.
-- This rewrites likewise_cleared_reactions.
ALTER TABLE likewise."likewise_cleared_reactions" ADD COLUMN IF NOT EXISTS home_region_2 public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 63 THEN 'us-east1' WHEN slot <= 85 THEN 'southamerica-east1' WHEN slot <= 149 THEN 'europe-west1' WHEN slot <= 170 THEN 'southamerica-east1' WHEN slot <= 234 THEN 'asia-northeast1' ELSE 'southamerica-east1' END) STORED;

-- Unlocks the schema of likewise_cleared_reactions for the next step, on versions that lock tables.
ALTER TABLE likewise."likewise_cleared_reactions" SET (schema_locked = false);

-- Moves the rows of likewise_cleared_reactions.
-- This rewrites likewise_cleared_reactions.
ALTER TABLE likewise."likewise_cleared_reactions" SET LOCALITY REGIONAL BY ROW AS home_region_2;

-- Activates the placement after the rows have moved: writes name the new regions, and each region serves the slots that it stores. Running nodes read the new epoch and placement within seconds.
WITH moved AS (
    INSERT INTO likewise.placements (placement, slot, region)
    SELECT placement, slot, region FROM likewise.moves
     WHERE placement = 2 AND (SELECT max(placement) FROM likewise.placements) = 1 AND (SELECT max(epoch) FROM likewise.topology) = 1
        ON CONFLICT (placement, slot) DO NOTHING
    RETURNING slot, region)
INSERT INTO likewise.topology (epoch, slot, region)
SELECT 2, slot, region FROM moved
    ON CONFLICT (epoch, slot) DO NOTHING;

-- Note: Run nodes in southamerica-east1 once the new epoch is active. Until they are up, the next region serves their slots.

-- Note: This rewrites reactions, counter_shards, changes, idempotency, cursors, audits, likewise_cleared_reactions: every row is read and written again. That takes hours for billions of rows, needs up to three times their space, and competes with requests. Nodes keep serving. See SHOW JOBS for progress.

-- Note: When all nodes have read the new epoch, the same plan drops the old columns.
