-- Drops the region column of slots for placement 1.
ALTER TABLE public."slots" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of reactions for placement 1.
ALTER TABLE public."reactions" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of counter_shards for placement 1.
ALTER TABLE public."counter_shards" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of changes for placement 1.
ALTER TABLE public."changes" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of idempotency for placement 1.
ALTER TABLE public."idempotency" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of cursors for placement 1.
ALTER TABLE public."cursors" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of audits for placement 1.
ALTER TABLE public."audits" DROP COLUMN IF EXISTS home_region;
