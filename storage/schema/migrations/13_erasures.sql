-- One row for each erased user, and for each id that was merged into such a user.
-- user_id is empty once the erasure is complete.
-- An incomplete erasure undoes the reactions from before cutoff.
-- The background job starts at due_at.
-- The id expires from the other tables at retained_until, or never if that is NULL.
CREATE TABLE IF NOT EXISTS {{.Schema}}erasures (
    user_hash      {{.ID}}     NOT NULL,
    user_id        {{.ID}}     NOT NULL,
    cutoff         TIMESTAMPTZ NOT NULL,
    due_at         TIMESTAMPTZ NOT NULL,
    retained_until TIMESTAMPTZ,
    CONSTRAINT erasures_pkey PRIMARY KEY (user_hash)
){{.Global}};

-- The job finds incomplete erasures.
CREATE INDEX IF NOT EXISTS erasures_pending ON {{.Schema}}erasures (due_at) WHERE user_id <> '';

-- A write finds its user's incomplete erasure.
CREATE INDEX IF NOT EXISTS erasures_by_user ON {{.Schema}}erasures (user_id, cutoff) WHERE user_id <> '';
