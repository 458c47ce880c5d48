-- Inserts reactions of the users $2 to $3 to the video $1. Nine of ten are likes. It updates the same tables as a write: reactions, changes, heads and one counter shard.
WITH people AS (
  SELECT n, 'bulk-' || lpad(n::TEXT, 10, '0') AS user_id, CASE WHEN n % 10 = 0 THEN 2 ELSE 1 END AS reaction
    FROM generate_series($2::INT8, $3::INT8) AS g (n)),
placed AS (
  SELECT n, user_id, reaction, get_byte(sha256($1::TEXT::BYTEA || '\x00'::BYTEA || user_id::BYTEA), 0) AS slot
    FROM people),
made AS MATERIALIZED (
  SELECT p.slot, p.user_id, p.reaction, s.next_offset - 1 + row_number() OVER (PARTITION BY p.slot ORDER BY p.n) AS log_offset
    FROM placed AS p INNER JOIN slots AS s ON s.slot = p.slot),
rows AS (
  INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at)
  SELECT slot, $1, user_id, reaction, log_offset, 0, now() FROM made ORDER BY slot, user_id),
log AS (
  INSERT INTO changes (slot, log_offset, video_id, user_id, previous, next, version, counter_slot, attempt_id, changed_at)
  SELECT slot, log_offset, $1, user_id, 0, reaction, log_offset, 0, '00000000-0000-4000-8000-000000000000', now() FROM made ORDER BY slot, log_offset),
heads AS (
  UPDATE slots SET next_offset = slots.next_offset + m.n
    FROM (SELECT slot, count(*) AS n FROM made GROUP BY slot) AS m WHERE slots.slot = m.slot)
INSERT INTO counter_shards AS c (video_id, counter_slot, likes, dislikes, rev, updated_at)
SELECT $1, 0, count(*) FILTER (WHERE reaction = 1), count(*) FILTER (WHERE reaction = 2), (extract(epoch FROM clock_timestamp()) * 1000000)::INT8, now() FROM made
    ON CONFLICT (video_id, counter_slot) DO UPDATE
   SET likes = c.likes + excluded.likes, dislikes = c.dislikes + excluded.dislikes, rev = c.rev + 1, updated_at = excluded.updated_at;
