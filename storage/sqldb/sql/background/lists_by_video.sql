-- Up to $5 reactions and tombstones of a video: after the user $3 in the slot $2, and then in the higher slots $4.
-- Index: reactions_pkey.
-- Most rows read: (1 + len($4)) * $5.
-- Regions accessed: all.
(SELECT slot, video_id, user_id, reaction, version, updated_at FROM {{.Schema}}reactions
  WHERE slot = $2::INT8 AND video_id = $1::TEXT AND user_id > $3::TEXT ORDER BY user_id LIMIT $5::INT8)
 UNION ALL
(SELECT slot, video_id, user_id, reaction, version, updated_at FROM {{.Schema}}reactions
  WHERE slot = ANY ($4::INT8[]) AND video_id = $1::TEXT ORDER BY slot, user_id LIMIT $5::INT8)
 ORDER BY slot, user_id LIMIT $5::INT8;
