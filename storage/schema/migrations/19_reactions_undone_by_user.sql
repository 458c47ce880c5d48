-- An erasure finds a user's tombstones. The condition is spelled unlike that of reactions_tombstones, so that each statement has only one choice.
CREATE INDEX CONCURRENTLY IF NOT EXISTS reactions_undone_by_user ON {{.Schema}}reactions (user_id, slot) WHERE reaction < 1 AND user_id <> '';
