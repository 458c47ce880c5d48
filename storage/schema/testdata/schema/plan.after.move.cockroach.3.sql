-- Drops the region column of slots for placement 1.
ALTER TABLE likewise."slots" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of reactions for placement 1.
ALTER TABLE likewise."reactions" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of counter_shards for placement 1.
ALTER TABLE likewise."counter_shards" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of changes for placement 1.
ALTER TABLE likewise."changes" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of idempotency for placement 1.
ALTER TABLE likewise."idempotency" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of cursors for placement 1.
ALTER TABLE likewise."cursors" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of audits for placement 1.
ALTER TABLE likewise."audits" DROP COLUMN IF EXISTS home_region;

-- Drops the region column of likewise_cleared_reactions for placement 1.
ALTER TABLE likewise."likewise_cleared_reactions" DROP COLUMN IF EXISTS home_region;
