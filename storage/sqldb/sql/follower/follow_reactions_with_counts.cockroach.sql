-- Runs read_reactions_with_counts as a follower read. With AS OF SYSTEM TIME, now() returns the time of the read.
-- Index: reactions_pkey, cursors_pkey, cursors_async, counter_shards_pkey, changes_pkey.
-- Most rows read: (259 + min($4, backlog)) * len($1) + 256.
-- Regions accessed: all, by local replicas.
SELECT now() AS snapshot_time, f.place, f.reaction, f.version, f.projected_as_of, f.likes, f.dislikes, f.counted
  FROM ({{.Include "read/read_reactions_with_counts.sql"}}) AS f
    AS OF SYSTEM TIME {{.Dialect.FollowAt}};
