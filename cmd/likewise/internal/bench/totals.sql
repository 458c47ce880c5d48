-- Compares each video's counter shards with a recount of its reaction rows, in one snapshot. It reads whole tables.
-- Returns the recounted likes and dislikes, the drift, the number of log entries, and the number of assigned offsets.
WITH counted AS (
  SELECT video_id, count(*) FILTER (WHERE reaction = 1) AS likes, count(*) FILTER (WHERE reaction = 2) AS dislikes
    FROM reactions GROUP BY video_id),
stored AS (
  SELECT video_id, sum(likes) AS likes, sum(dislikes) AS dislikes FROM counter_shards GROUP BY video_id)
SELECT coalesce(sum(counted.likes), 0)::INT8,
       coalesce(sum(counted.dislikes), 0)::INT8,
       coalesce(sum(abs(coalesce(stored.likes, 0) - coalesce(counted.likes, 0)) + abs(coalesce(stored.dislikes, 0) - coalesce(counted.dislikes, 0))), 0)::INT8
         + (SELECT count(*) FROM audits), -- a repair must not hide drift
       (SELECT count(*) FROM changes),
       (SELECT coalesce(sum(next_offset - 1), 0)::INT8 FROM slots)
  FROM counted FULL JOIN stored USING (video_id);
