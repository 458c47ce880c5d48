-- The source of truth: one row per (video, user).
-- reaction 0 is a tombstone.
-- updated_at is when the user reacted. It is the time of the write, except that an import or a merge gives a like or dislike an older time.
-- backdated_at is the time of such a write. It is NULL after any other write, and so takes no space.
-- The key begins with the slot, so that a hot video does not create a hot range.
CREATE TABLE IF NOT EXISTS {{.Schema}}reactions (
    slot         INT8        NOT NULL,
    video_id     {{.ID}}     NOT NULL,
    user_id      {{.ID}}     NOT NULL,{{.Region "slot"}}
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
){{.ByRow}};

-- The sweeper finds tombstones by their age.
CREATE INDEX IF NOT EXISTS reactions_tombstones ON {{.Schema}}reactions (slot, updated_at) WHERE reaction = 0;

-- A user's reactions are listed by time. No user id is empty: that condition only keeps other statements from choosing this index.
CREATE INDEX IF NOT EXISTS reactions_by_user ON {{.Schema}}reactions (user_id, updated_at, video_id) WHERE reaction <> 0 AND user_id <> '';
