-- A video's stored counts and a recount of its reaction rows, in one snapshot. The sum of the counter shards is capped at the largest INT8.
-- The stored counts include the changes that wait for the projector.
-- Index: reactions_pkey, counter_shards_pkey, cursors_pkey, changes_pkey.
-- Most rows read: video_rows + backlog + 2 * 256.
-- Regions accessed: all.
SELECT stored.likes + waiting.likes, stored.dislikes + waiting.dislikes, counted.likes, counted.dislikes
  FROM (SELECT least(coalesce(sum(likes), 0), 9223372036854775807)::INT8 AS likes, least(coalesce(sum(dislikes), 0), 9223372036854775807)::INT8 AS dislikes
          FROM {{.Schema}}counter_shards WHERE video_id = $1::TEXT) AS stored,
       (SELECT count(*) FILTER (WHERE c.next = 1) - count(*) FILTER (WHERE c.previous = 1) AS likes,
               count(*) FILTER (WHERE c.next = 2) - count(*) FILTER (WHERE c.previous = 2) AS dislikes
          FROM {{.Schema}}cursors AS k
         INNER {{.Lookup}}JOIN {{.Schema}}changes AS c ON c.slot = k.slot AND c.log_offset >= k.next_offset AND c.video_id = $1::TEXT
         WHERE k.name = 'counts' AND k.as_of < 'infinity') AS waiting,
       (SELECT count(*) FILTER (WHERE r.reaction = 1) AS likes, count(*) FILTER (WHERE r.reaction = 2) AS dislikes
          FROM generate_series(0::INT8, 255::INT8) AS s (slot) INNER {{.Lookup}}JOIN {{.Schema}}reactions AS r ON r.slot = s.slot AND r.video_id = $1::TEXT) AS counted;
