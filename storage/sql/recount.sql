-- What a video's counter shards add up to, and what its reaction rows do: a check, in one statement and so in one snapshot. A sum beyond 63 bits stays at the highest of them.
-- Index: reactions_pkey, counter_shards_pkey.
-- Regions: all.
SELECT stored.likes, stored.dislikes, counted.likes, counted.dislikes
  FROM (SELECT least(coalesce(sum(likes), 0), 9223372036854775807)::INT8 AS likes, least(coalesce(sum(dislikes), 0), 9223372036854775807)::INT8 AS dislikes
          FROM {{.Schema}}counter_shards WHERE video_id = $1::TEXT) AS stored,
       (SELECT count(*) FILTER (WHERE r.reaction = 1) AS likes, count(*) FILTER (WHERE r.reaction = 2) AS dislikes
          FROM generate_series(0::INT8, 255::INT8) AS s (slot) INNER {{.Lookup}}JOIN {{.Schema}}reactions AS r ON r.slot = s.slot AND r.video_id = $1::TEXT) AS counted;
