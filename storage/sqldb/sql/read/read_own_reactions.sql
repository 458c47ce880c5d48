-- A user's reactions to many videos, in the order of the request, on the primary.
-- Index: reactions_pkey, videos_pkey.
-- Regions accessed: the slot's.
SELECT coalesce(r.reaction, 0)::INT2, coalesce(r.version, 0)::INT8, coalesce(v.state, 1)::INT2
  FROM unnest($1::INT8[], $2::TEXT[]) WITH ORDINALITY AS q (slot, video_id, place)
  LEFT {{.Lookup}}JOIN {{.Schema}}reactions AS r ON r.slot = q.slot AND r.video_id = q.video_id AND r.user_id = $3::TEXT
  LEFT {{.Lookup}}JOIN {{.Schema}}videos AS v ON v.video_id = q.video_id
 ORDER BY q.place;
