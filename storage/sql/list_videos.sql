-- Videos that have a reaction or a counter shard, in order.
-- Reads all of reactions, counter_shards: a check, not for the request path.
-- Regions: all.
SELECT video_id FROM (SELECT video_id FROM {{.Schema}}reactions UNION SELECT video_id FROM {{.Schema}}counter_shards) AS v WHERE video_id > $1::TEXT ORDER BY video_id LIMIT $2::INT8;
