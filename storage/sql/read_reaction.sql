-- A user's reaction to a video, on the primary. The aggregates return a row even if the user has no reaction.
-- Index: reactions_pkey, videos_pkey.
-- Regions: the slot's.
SELECT coalesce(max(reaction), 0)::INT2, coalesce(max(version), 0)::INT8,
       coalesce((SELECT state FROM {{.Schema}}videos WHERE video_id = $2::TEXT), 1)::INT2
  FROM {{.Schema}}reactions WHERE slot = $1::INT8 AND video_id = $2::TEXT AND user_id = $3::TEXT;
