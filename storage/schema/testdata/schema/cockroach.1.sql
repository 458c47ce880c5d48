-- For a new database. Running this script again resets the primary region, the survival goal and the table settings.
-- For an existing database, "likewise migrate --database-url …" adds only the missing objects,
-- and "likewise topology plan" shows how to change regions, the survival goal and the homes of slots.

-- For the operator of the cluster, once, in the system tenant. Without it a batch of writes is cut to 32 changes.
-- SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048;
-- (In older versions: kv.transaction.write_pipelining_max_batch_size.)
-- Start the nodes with --max-offset=250ms, and give Likewise the same --max-clock-offset: counts are fresher by the difference.

-- Creates the database. The first region is the primary region, whose zones hold the global tables.
CREATE DATABASE IF NOT EXISTS "likewise" PRIMARY REGION "us-east1" SURVIVE ZONE FAILURE;

-- Sets the primary region of a database that was created without regions.
ALTER DATABASE "likewise" SET PRIMARY REGION "us-east1";

-- Makes the database survive the loss of a zone.
ALTER DATABASE "likewise" SURVIVE ZONE FAILURE;

-- Selects the database for the following statements.
SET database = "likewise";

-- Keeps the locality of new tables changeable.
SELECT set_config(name, 'off', false) FROM pg_catalog.pg_settings WHERE name = 'create_table_with_schema_locked';

-- The schema that holds all tables.
CREATE SCHEMA IF NOT EXISTS likewise;

-- The region that stores each slot's rows. The highest placement is the current one. Each placement has its own column in every REGIONAL BY ROW table.
CREATE TABLE IF NOT EXISTS likewise.placements (
    placement  INT8        NOT NULL,
    slot       INT8        NOT NULL,
    region     TEXT        NOT NULL,
    created_at TIMESTAMPTZ NOT NULL DEFAULT now(),
    CONSTRAINT placements_pkey PRIMARY KEY (placement, slot),
    CONSTRAINT placements_placement_check CHECK (placement >= 1),
    CONSTRAINT placements_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT placements_region_check CHECK (region <> '')
) LOCALITY GLOBAL;

-- Inserts placement 1 atomically. A later or concurrent migration leaves it unchanged.
INSERT INTO likewise.placements (placement, slot, region)
SELECT 1, slot, CASE WHEN slot <= 255 THEN 'us-east1' ELSE 'us-east1' END
  FROM generate_series(0, 255) AS s (slot)
 WHERE NOT EXISTS (SELECT 1 FROM likewise.placements)
    ON CONFLICT (placement, slot) DO NOTHING;

-- The placements that were started. A number is never reused, so its column has one meaning in every table, even if another process resumes or abandons the move.
CREATE TABLE IF NOT EXISTS likewise.moves (
    placement  INT8        NOT NULL,
    slot       INT8        NOT NULL,
    region     TEXT        NOT NULL,
    created_at TIMESTAMPTZ NOT NULL DEFAULT now(),
    CONSTRAINT moves_pkey PRIMARY KEY (placement, slot),
    CONSTRAINT moves_placement_check CHECK (placement >= 2),
    CONSTRAINT moves_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT moves_region_check CHECK (region <> '')
) LOCALITY GLOBAL;

-- One row for each schema version that a migration completed. oldest_binary is the lowest schema version of a binary that may use it. schema_hash is the hash of the statements that created the schema.
CREATE TABLE IF NOT EXISTS likewise.likewise_versions (
    version       INT8 NOT NULL,
    oldest_binary INT8 NOT NULL,
    schema_hash   TEXT NOT NULL,
    CONSTRAINT likewise_versions_pkey PRIMARY KEY (version)
) LOCALITY GLOBAL;

-- Every role may read the version, because nodes and commands check the version at their start.
GRANT SELECT ON TABLE likewise.likewise_versions TO public;

-- The incarnation of each node name. It rises with each start and orders the node's gossip messages.
CREATE TABLE IF NOT EXISTS likewise.nodes (
    name        TEXT        NOT NULL,
    incarnation INT8        NOT NULL,
    started_at  TIMESTAMPTZ NOT NULL,
    CONSTRAINT nodes_pkey PRIMARY KEY (name),
    CONSTRAINT nodes_incarnation_check CHECK (incarnation >= 1)
) LOCALITY GLOBAL;

-- The videos whose state an administrator has set. A video without a row is active. sequence_number orders the last changes of the states. It comes from likewise_video_sequence.
CREATE TABLE IF NOT EXISTS likewise.videos (
    video_id        TEXT        NOT NULL,
    state           INT2        NOT NULL,
    generation      INT8        NOT NULL DEFAULT 1,
    updated_at      TIMESTAMPTZ NOT NULL,
    sequence_number INT8,
    CONSTRAINT videos_pkey PRIMARY KEY (video_id),
    CONSTRAINT videos_state_check CHECK (state IN (1, 2, 3))
) LOCALITY GLOBAL;

-- A node finds the states that have changed since its last poll.
CREATE INDEX IF NOT EXISTS videos_by_sequence ON likewise.videos (sequence_number);

-- The head of each slot: the next offset of its log. Writes keep a head locked nearly always, so client reads avoid this table. If counts_async is true, a write leaves the counter shards to the projector.
CREATE TABLE IF NOT EXISTS likewise.slots (
    slot         INT8 NOT NULL,
    home_region public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 255 THEN 'us-east1' ELSE 'us-east1' END) STORED,
    next_offset  INT8 NOT NULL DEFAULT 1,
    counts_async BOOL NOT NULL DEFAULT false,
    CONSTRAINT slots_pkey PRIMARY KEY (slot),
    CONSTRAINT slots_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT slots_next_offset_check CHECK (next_offset >= 1)
) LOCALITY REGIONAL BY ROW AS home_region;

-- Every batch writes a new version of a head. Only short snapshot reads need old versions, so these versions can expire early.
ALTER TABLE likewise.slots CONFIGURE ZONE USING gc.ttlseconds = 600;

-- One head per slot.
INSERT INTO likewise.slots (slot) SELECT g FROM generate_series(0, 255) AS t (g) ON CONFLICT (slot) DO NOTHING;

-- The source of truth: one row per (video, user). reaction 0 is a tombstone. updated_at is when the user reacted. It is the time of the write, except that an import or a merge gives a like or dislike an older time. backdated_at is the time of such a write. It is NULL after any other write, and so takes no space. The key begins with the slot, so that a hot video does not create a hot range.
CREATE TABLE IF NOT EXISTS likewise.reactions (
    slot         INT8        NOT NULL,
    video_id     TEXT        NOT NULL,
    user_id      TEXT        NOT NULL,
    home_region public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 255 THEN 'us-east1' ELSE 'us-east1' END) STORED,
    reaction     INT2        NOT NULL,
    version      INT8        NOT NULL,
    counter_slot INT8        NOT NULL,
    updated_at   TIMESTAMPTZ NOT NULL,
    backdated_at TIMESTAMPTZ,
    CONSTRAINT reactions_pkey PRIMARY KEY (slot, video_id, user_id),
    CONSTRAINT reactions_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT reactions_reaction_check CHECK (reaction IN (0, 1, 2)),
    CONSTRAINT reactions_version_check CHECK (version >= 1),
    CONSTRAINT reactions_counter_slot_check CHECK (counter_slot BETWEEN 0 AND 255)
) LOCALITY REGIONAL BY ROW AS home_region;

-- The sweeper finds tombstones by their age.
CREATE INDEX IF NOT EXISTS reactions_tombstones ON likewise.reactions (slot, updated_at) WHERE reaction = 0;

-- A user's reactions are listed by time. No user id is empty: that condition only keeps other statements from choosing this index.
CREATE INDEX IF NOT EXISTS reactions_by_user ON likewise.reactions (user_id, updated_at, video_id) WHERE reaction <> 0 AND user_id <> '';

-- A video's counts are the sum of its counter shards. rev starts at the current time in microseconds and rises by one per update.
CREATE TABLE IF NOT EXISTS likewise.counter_shards (
    video_id     TEXT        NOT NULL,
    counter_slot INT8        NOT NULL,
    home_region public.crdb_internal_region NOT NULL AS (
        CASE WHEN counter_slot <= 255 THEN 'us-east1' ELSE 'us-east1' END) STORED,
    likes        INT8        NOT NULL,
    dislikes     INT8        NOT NULL,
    rev          INT8        NOT NULL,
    updated_at   TIMESTAMPTZ NOT NULL,
    CONSTRAINT counter_shards_pkey PRIMARY KEY (video_id, counter_slot),
    CONSTRAINT counter_shards_slot_check CHECK (counter_slot BETWEEN 0 AND 255),
    CONSTRAINT counter_shards_likes_check CHECK (likes >= 0),
    CONSTRAINT counter_shards_dislikes_check CHECK (dislikes >= 0)
) LOCALITY REGIONAL BY ROW AS home_region;

-- Keeps old row versions for an hour. A region that is cut off can read counts that far back.
ALTER TABLE likewise.counter_shards CONFIGURE ZONE USING gc.ttlseconds = 3600;

-- Every transition, gap-free and in commit order per slot. (slot, log_offset) is the event's id. cause says why the reaction changed. NULL means that the user changed it.
CREATE TABLE IF NOT EXISTS likewise.changes (
    slot         INT8        NOT NULL,
    log_offset   INT8        NOT NULL,
    home_region public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 255 THEN 'us-east1' ELSE 'us-east1' END) STORED,
    video_id     TEXT        NOT NULL,
    user_id      TEXT        NOT NULL,
    previous     INT2        NOT NULL,
    next         INT2        NOT NULL,
    version      INT8        NOT NULL,
    counter_slot INT8        NOT NULL,
    attempt_id   UUID        NOT NULL,
    changed_at   TIMESTAMPTZ NOT NULL,
    cause        INT2,
    CONSTRAINT changes_pkey PRIMARY KEY (slot, log_offset),
    CONSTRAINT changes_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT changes_transition_check CHECK (previous IN (0, 1, 2) AND next IN (0, 1, 2) AND previous <> next)
) LOCALITY REGIONAL BY ROW AS home_region;

-- The results of writes that had an idempotency key. Every read filters by expires_at.
CREATE TABLE IF NOT EXISTS likewise.idempotency (
    slot         INT8        NOT NULL,
    user_id      TEXT        NOT NULL,
    video_id     TEXT        NOT NULL,
    key          TEXT        NOT NULL,
    home_region public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 255 THEN 'us-east1' ELSE 'us-east1' END) STORED,
    request_hash BYTEA       NOT NULL,
    previous     INT2        NOT NULL,
    reaction     INT2        NOT NULL,
    version      INT8        NOT NULL,
    changed      BOOL        NOT NULL,
    expires_at   TIMESTAMPTZ NOT NULL,
    CONSTRAINT idempotency_pkey PRIMARY KEY (slot, user_id, video_id, key),
    CONSTRAINT idempotency_slot_check CHECK (slot BETWEEN 0 AND 255)
) LOCALITY REGIONAL BY ROW AS home_region;

-- The database deletes expired idempotency records.
ALTER TABLE likewise.idempotency SET (ttl_expiration_expression = 'expires_at', ttl_job_cron = '0 */4 * * *', ttl_delete_batch_size = 500, ttl_delete_rate_limit = 5000);

-- The position of each background job in each slot. The cursor 'counts' belongs to the projector: the counter shards include the changes before next_offset, and every write acknowledged before as_of. A job that scans a table instead of the log stores its position in last_key.
CREATE TABLE IF NOT EXISTS likewise.cursors (
    name        TEXT        NOT NULL,
    slot        INT8        NOT NULL,
    home_region public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 255 THEN 'us-east1' ELSE 'us-east1' END) STORED,
    next_offset INT8        NOT NULL,
    as_of       TIMESTAMPTZ NOT NULL,
    updated_at  TIMESTAMPTZ NOT NULL,
    last_key    TEXT        NOT NULL DEFAULT '',
    CONSTRAINT cursors_pkey PRIMARY KEY (name, slot),
    CONSTRAINT cursors_slot_check CHECK (slot BETWEEN 0 AND 255)
) LOCALITY REGIONAL BY ROW AS home_region;

-- Count reads find the cursors of asynchronous slots. With synchronous counting, the index has no entry with the name 'counts'. PostgreSQL has no such index: with as_of in an index, each update by the projector would leave dead index entries for count reads to visit.
CREATE INDEX IF NOT EXISTS cursors_async ON likewise.cursors (name, slot, as_of) WHERE as_of < 'infinity';

-- Count reads also read the cursors, so old cursors must stay as long as old counter shards.
ALTER TABLE likewise.cursors CONFIGURE ZONE USING gc.ttlseconds = 3600;

-- Every slot starts with synchronous counting, which has the as-of 'infinity' and ignores next_offset.
INSERT INTO likewise.cursors (name, slot, next_offset, as_of, updated_at)
SELECT 'counts', g, 1, 'infinity'::TIMESTAMPTZ, now() FROM generate_series(0, 255) AS t (g) ON CONFLICT (name, slot) DO NOTHING;

-- The reconciler's scan of all videos has one cursor, in slot 0. The cursor 'repairs' holds the next sequence_number of the table audits.
INSERT INTO likewise.cursors (name, slot, next_offset, as_of, updated_at)
VALUES ('reconcile', 0, 1, now(), now()), ('repairs', 0, 1, now(), now()) ON CONFLICT (name, slot) DO NOTHING;

-- One row for each repair of a counter shard. repair counts a shard's repairs from 1, so two repairs of one measurement collide. The first row of each transaction has a sequence_number, which comes from the cursor 'repairs'.
CREATE TABLE IF NOT EXISTS likewise.audits (
    video_id        TEXT        NOT NULL,
    counter_slot    INT8        NOT NULL,
    repair          INT8        NOT NULL,
    home_region public.crdb_internal_region NOT NULL AS (
        CASE WHEN counter_slot <= 255 THEN 'us-east1' ELSE 'us-east1' END) STORED,
    likes_before    INT8        NOT NULL,
    dislikes_before INT8        NOT NULL,
    likes_after     INT8        NOT NULL,
    dislikes_after  INT8        NOT NULL,
    cause           TEXT        NOT NULL,
    actor           TEXT        NOT NULL,
    created_at      TIMESTAMPTZ NOT NULL,
    sequence_number INT8,
    CONSTRAINT audits_pkey PRIMARY KEY (video_id, counter_slot, repair)
) LOCALITY REGIONAL BY ROW AS home_region;

-- Audit records are listed newest first.
CREATE INDEX IF NOT EXISTS audits_by_time ON likewise.audits (created_at, video_id, counter_slot);

-- The audit records of one video are listed newest first.
CREATE INDEX IF NOT EXISTS audits_by_video ON likewise.audits (video_id, created_at, counter_slot);

-- A node finds the repairs since its last poll.
CREATE INDEX IF NOT EXISTS audits_by_sequence ON likewise.audits (sequence_number);

-- One row for each erased user, and for each id that was merged into such a user. user_id is empty once the erasure is complete. An incomplete erasure undoes the reactions from before cutoff. The background job starts at due_at. The id expires from the other tables at retained_until, or never if that is NULL.
CREATE TABLE IF NOT EXISTS likewise.erasures (
    user_hash      TEXT        NOT NULL,
    user_id        TEXT        NOT NULL,
    cutoff         TIMESTAMPTZ NOT NULL,
    due_at         TIMESTAMPTZ NOT NULL,
    retained_until TIMESTAMPTZ,
    CONSTRAINT erasures_pkey PRIMARY KEY (user_hash)
) LOCALITY GLOBAL;

-- The job finds incomplete erasures.
CREATE INDEX IF NOT EXISTS erasures_pending ON likewise.erasures (due_at) WHERE user_id <> '';

-- A write finds its user's incomplete erasure.
CREATE INDEX IF NOT EXISTS erasures_by_user ON likewise.erasures (user_id, cutoff) WHERE user_id <> '';

-- The key for the hashes of erased user ids. It never changes, so every backup has it.
CREATE TABLE IF NOT EXISTS likewise.erasure_key (
    id     INT8 NOT NULL,
    secret TEXT NOT NULL,
    CONSTRAINT erasure_key_pkey PRIMARY KEY (id)
) LOCALITY GLOBAL;

-- The database draws the key, so that a printed schema holds no secret.
INSERT INTO likewise.erasure_key (id, secret) VALUES (1, gen_random_uuid()::TEXT) ON CONFLICT (id) DO NOTHING;

-- One row for each imported file. An interrupted import continues after last_line. deleted maps each deleted video to the range of lines that the import rejected.
CREATE TABLE IF NOT EXISTS likewise.likewise_imports (
    file_hash  TEXT        NOT NULL,
    started_at TIMESTAMPTZ NOT NULL,
    last_line  INT8        NOT NULL,
    deleted    JSONB       NOT NULL DEFAULT '{}',
    finished   BOOL        NOT NULL,
    CONSTRAINT likewise_imports_pkey PRIMARY KEY (file_hash)
) LOCALITY GLOBAL;

-- The counts of each video that is not deleted. This view is the only stable SQL interface: its name and its columns never change.
CREATE OR REPLACE VIEW likewise.video_counts AS
SELECT c.video_id, c.likes, c.dislikes
  FROM (SELECT video_id, sum(likes)::INT8 AS likes, sum(dislikes)::INT8 AS dislikes FROM likewise.counter_shards GROUP BY video_id) AS c
 WHERE NOT EXISTS (SELECT 1 FROM likewise.videos AS v WHERE v.video_id = c.video_id AND v.state = 3);

-- One row for each merge of an old user id into a new one, so that an erasure of the new id covers the old id. Both hashes use the key in erasure_key. sealed_id is the old id, encrypted with that key and the new id. It is NULL once an erasure covers the old id.
CREATE TABLE IF NOT EXISTS likewise.likewise_merges (
    new_hash  TEXT        NOT NULL,
    old_hash  TEXT        NOT NULL,
    merged_at TIMESTAMPTZ NOT NULL,
    sealed_id BYTEA,
    CONSTRAINT likewise_merges_pkey PRIMARY KEY (new_hash, old_hash, merged_at)
) LOCALITY GLOBAL;

-- An erasure finds the sealed copies of its id.
CREATE INDEX IF NOT EXISTS likewise_merges_by_old ON likewise.likewise_merges (old_hash, merged_at) WHERE sealed_id IS NOT NULL;

-- The region that serves each slot. The highest epoch is the current one.
CREATE TABLE IF NOT EXISTS likewise.topology (
    epoch      INT8        NOT NULL,
    slot       INT8        NOT NULL,
    region     TEXT        NOT NULL,
    created_at TIMESTAMPTZ NOT NULL DEFAULT now(),
    CONSTRAINT topology_pkey PRIMARY KEY (epoch, slot),
    CONSTRAINT topology_epoch_check CHECK (epoch >= 1),
    CONSTRAINT topology_slot_check CHECK (slot BETWEEN 0 AND 255),
    CONSTRAINT topology_region_check CHECK (region <> '')
) LOCALITY GLOBAL;

-- Inserts epoch 1 atomically. A later or concurrent migration leaves it unchanged.
INSERT INTO likewise.topology (epoch, slot, region)
SELECT 1, slot, CASE WHEN slot <= 255 THEN 'us-east1' ELSE 'us-east1' END
  FROM generate_series(0, 255) AS s (slot)
 WHERE NOT EXISTS (SELECT 1 FROM likewise.topology)
    ON CONFLICT (epoch, slot) DO NOTHING;

-- The next sequence_number of the table videos. A change of a state locks the only row, so the numbers are in commit order.
CREATE TABLE IF NOT EXISTS likewise.likewise_video_sequence (
    id          INT8 NOT NULL,
    next_number INT8 NOT NULL,
    CONSTRAINT likewise_video_sequence_pkey PRIMARY KEY (id)
) LOCALITY GLOBAL;

-- The numbers start at 1.
INSERT INTO likewise.likewise_video_sequence (id, next_number) VALUES (1, 1) ON CONFLICT (id) DO NOTHING;

-- One row for each clear that has found a reaction. A clear's start is also its id. description holds the selection and the administrator. A selection may name a user, so the row expires with the clear's records.
CREATE TABLE IF NOT EXISTS likewise.likewise_clears (
    started_at  TIMESTAMPTZ NOT NULL,
    description TEXT        NOT NULL,
    CONSTRAINT likewise_clears_pkey PRIMARY KEY (started_at)
) LOCALITY GLOBAL;

-- One record for each reaction that a clear has removed. The record commits together with the removal. started_at names the clear. reaction and updated_at are from before the removal. version is the version of the tombstone.
CREATE TABLE IF NOT EXISTS likewise.likewise_cleared_reactions (
    started_at TIMESTAMPTZ NOT NULL,
    user_id    TEXT        NOT NULL,
    video_id   TEXT        NOT NULL,
    slot       INT8        NOT NULL,
    home_region public.crdb_internal_region NOT NULL AS (
        CASE WHEN slot <= 255 THEN 'us-east1' ELSE 'us-east1' END) STORED,
    reaction   INT2        NOT NULL,
    version    INT8        NOT NULL,
    updated_at TIMESTAMPTZ NOT NULL,
    CONSTRAINT likewise_cleared_reactions_pkey PRIMARY KEY (started_at, user_id, video_id, slot)
) LOCALITY REGIONAL BY ROW AS home_region;

-- The version is stored last: it marks the schema as complete.
INSERT INTO likewise.likewise_versions (version, oldest_binary, schema_hash)
VALUES (1, 1, '056de8cc17f6f7f4')
    ON CONFLICT (version) DO NOTHING;

-- Nodes log in as likewise_write. It has no password: give it one, or certificates.
CREATE ROLE IF NOT EXISTS likewise_write LOGIN;

-- Nodes may connect to the database.
GRANT CONNECT ON DATABASE "likewise" TO likewise_write;

-- Nodes may use the schema.
GRANT USAGE ON SCHEMA likewise TO likewise_write;

-- Nodes.
GRANT SELECT ON TABLE likewise.topology, likewise.erasure_key, likewise.placements TO likewise_write;

-- Nodes.
GRANT SELECT, INSERT ON TABLE likewise.audits TO likewise_write;

-- Nodes.
GRANT SELECT, UPDATE ON TABLE likewise.slots, likewise.likewise_video_sequence TO likewise_write;

-- Nodes.
GRANT SELECT, INSERT, DELETE ON TABLE likewise.changes, likewise.likewise_clears TO likewise_write;

-- Nodes.
GRANT SELECT, INSERT, UPDATE ON TABLE likewise.nodes, likewise.videos, likewise.cursors, likewise.erasures, likewise.likewise_imports, likewise.likewise_merges TO likewise_write;

-- Nodes.
GRANT SELECT, INSERT, UPDATE, DELETE ON TABLE likewise.reactions, likewise.counter_shards, likewise.idempotency, likewise.likewise_cleared_reactions TO likewise_write;

-- Nodes: a limit for every session.
ALTER ROLE likewise_write SET idle_in_transaction_session_timeout = '2000';

-- Nodes: a limit for every session.
ALTER ROLE likewise_write SET lock_timeout = '3000';

-- Nodes: a limit for every session.
ALTER ROLE likewise_write SET statement_timeout = '4000';

-- Readers log in as likewise_read. It has no password: give it one, or certificates.
CREATE ROLE IF NOT EXISTS likewise_read LOGIN;

-- Readers may connect to the database.
GRANT CONNECT ON DATABASE "likewise" TO likewise_read;

-- Readers may use the schema.
GRANT USAGE ON SCHEMA likewise TO likewise_read;

-- Readers.
GRANT SELECT ON TABLE likewise.topology, likewise.videos, likewise.counter_shards, likewise.cursors, likewise.slots, likewise.reactions, likewise.changes, likewise.audits, likewise.placements TO likewise_read;

-- Readers: a limit for every session.
ALTER ROLE likewise_read SET default_transaction_read_only = 'on';

-- Readers: a limit for every session.
ALTER ROLE likewise_read SET statement_timeout = '4000';

-- A site's own queries log in as likewise_site. It has no password: give it one, or certificates.
CREATE ROLE IF NOT EXISTS likewise_site LOGIN;

-- A site's own queries may connect to the database.
GRANT CONNECT ON DATABASE "likewise" TO likewise_site;

-- A site's own queries may use the schema.
GRANT USAGE ON SCHEMA likewise TO likewise_site;

-- A site's own queries.
GRANT SELECT ON TABLE likewise.video_counts TO likewise_site;

-- A site's own queries: a limit for every session.
ALTER ROLE likewise_site SET default_transaction_read_only = 'on';

-- A site's own queries: a limit for every session.
ALTER ROLE likewise_site SET statement_timeout = '4000';

-- Lets a node read how many writes of one statement the cluster pipelines. The node sizes its batches to match.
GRANT SYSTEM VIEWCLUSTERSETTING TO likewise_write;
