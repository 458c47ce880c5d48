-- The slots among $2 that hold a row of a video.
-- Index: reactions_pkey.
-- Regions accessed: the slot's.
SELECT q.slot FROM unnest($2::INT8[]) AS q (slot), LATERAL (SELECT 1 FROM {{.Schema}}reactions WHERE slot = q.slot AND video_id = $1::TEXT LIMIT 1) AS r;
