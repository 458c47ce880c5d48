-- The reactions of many users, on the primary. A key without a reaction row has a result row only if its video has a stored state.
-- Index: reactions_pkey, videos_pkey.
-- Most rows read: 2 * len($1).
-- Regions accessed: the slot's.
SELECT q.place, coalesce(r.reaction, 0)::INT2 AS reaction, coalesce(r.version, 0)::INT8 AS version, coalesce(r.backdated_at, r.updated_at) AS written_at,
       coalesce(v.state, 1)::INT2 AS video
  FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[]) WITH ORDINALITY AS q (slot, video_id, user_id, place)
  LEFT {{.Lookup}}JOIN {{.Schema}}reactions AS r ON r.slot = q.slot AND r.video_id = q.video_id AND r.user_id = q.user_id
  LEFT {{.Lookup}}JOIN {{.Schema}}videos AS v ON v.video_id = q.video_id
 WHERE r.version IS NOT NULL OR v.state IS NOT NULL;
