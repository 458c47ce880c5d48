-- The next 10,000 reactions and tombstones after a key.
-- Index: reactions_pkey.
-- Most rows read: 10000.
-- Regions accessed: all.
SELECT slot, video_id, user_id, reaction, version, updated_at FROM {{.Schema}}reactions
 WHERE (slot, video_id, user_id) > ($1::INT8, $2::TEXT, $3::TEXT) ORDER BY slot, video_id, user_id LIMIT 10000;
