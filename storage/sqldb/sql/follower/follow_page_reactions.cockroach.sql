-- Runs read_page_reactions as a follower read. With AS OF SYSTEM TIME, now() returns the time of the read.
-- Index: reactions_pkey.
-- Most rows read: len($1).
-- Regions accessed: all, by local replicas.
SELECT now() AS snapshot_time, f.place, f.reaction, f.version, f.written_at
  FROM ({{.Include "read/read_page_reactions.sql"}}) AS f
    AS OF SYSTEM TIME {{.Dialect.FollowAt}};
