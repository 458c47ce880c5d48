-- Copies the reactions that the clears $4 are about to remove. Sent only if the batch has writes of a clear.
-- A clear removes a key twice if the user reacts again meanwhile. The newer record then replaces the older record.
-- Index: reactions_pkey, likewise_cleared_reactions_pkey.
-- Most rows read: 2 * len($1).
-- Regions accessed: the slot's.
INSERT INTO {{.Schema}}likewise_cleared_reactions (started_at, user_id, video_id, slot, reaction, version, updated_at)
SELECT q.started_at, r.user_id, r.video_id, r.slot, r.reaction, r.version + 1, r.updated_at
  FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[], $4::TIMESTAMPTZ[]) AS q (slot, video_id, user_id, started_at)
 INNER {{.Lookup}}JOIN {{.Schema}}reactions AS r ON {{.Home "r"}}r.slot = q.slot AND r.video_id = q.video_id AND r.user_id = q.user_id
    ON CONFLICT (started_at, user_id, video_id, slot) DO UPDATE
   SET reaction = excluded.reaction, version = excluded.version, updated_at = excluded.updated_at;
