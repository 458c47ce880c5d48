-- Like read_own_reactions, but without the videos' states, which a page takes from the count cache.
-- A key without a reaction row has a result row only if it is the first key. So follow_page_reactions always has a row for its time.
-- Index: reactions_pkey.
-- Most rows read: len($1).
-- Regions accessed: the slot's.
SELECT q.place, coalesce(r.reaction, 0)::INT2 AS reaction, coalesce(r.version, 0)::INT8 AS version, coalesce(r.backdated_at, r.updated_at) AS written_at
  FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[]) WITH ORDINALITY AS q (slot, video_id, user_id, place)
  LEFT {{.Lookup}}JOIN {{.Schema}}reactions AS r ON r.slot = q.slot AND r.video_id = q.video_id AND r.user_id = q.user_id
 WHERE r.version IS NOT NULL OR q.place = 1;
