-- Updates the reactions of keys that have a row. A row whose version differs from $7 leaves fewer rows than $8. That is an error (22P02), and nothing commits.
-- Index: reactions_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
WITH updated AS (
  UPDATE {{.Schema}}reactions AS r
     SET reaction = u.reaction, version = u.version, counter_slot = u.counter_slot, updated_at = coalesce(u.updated_at, now()),
         backdated_at = CASE WHEN u.updated_at IS NOT NULL THEN now() END
    FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[], $4::INT2[], $5::INT8[], $6::INT8[], $7::INT8[], $9::TIMESTAMPTZ[]) AS u (slot, video_id, user_id, reaction, version, counter_slot, version_read, updated_at)
   WHERE {{.Home "r"}}r.slot = u.slot AND r.video_id = u.video_id AND r.user_id = u.user_id AND r.version = u.version_read
  RETURNING 1)
SELECT (CASE WHEN count(*) = $8::INT8 THEN '1' ELSE 'reaction changed since it was read' END)::INT8 FROM updated;
