-- Where rows of slots lay by placement 1.
ALTER TABLE public."slots" DROP COLUMN IF EXISTS home_region;

-- Where rows of reactions lay by placement 1.
ALTER TABLE public."reactions" DROP COLUMN IF EXISTS home_region;

-- Where rows of counter_shards lay by placement 1.
ALTER TABLE public."counter_shards" DROP COLUMN IF EXISTS home_region;

-- Where rows of changes lay by placement 1.
ALTER TABLE public."changes" DROP COLUMN IF EXISTS home_region;

-- Where rows of idempotency lay by placement 1.
ALTER TABLE public."idempotency" DROP COLUMN IF EXISTS home_region;

-- Where rows of cursors lay by placement 1.
ALTER TABLE public."cursors" DROP COLUMN IF EXISTS home_region;

-- Where rows of audits lay by placement 1.
ALTER TABLE public."audits" DROP COLUMN IF EXISTS home_region;
