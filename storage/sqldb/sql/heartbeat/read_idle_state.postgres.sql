-- Replaces the heartbeat on an idle node. Returns the primary's clock, and a text that changes with each changed reaction, topology, restart and restore.
-- Returns no row if the node must be active: the server is read-only, a slot counts asynchronously, or an erasure is incomplete.
-- Index: slots_pkey, topology_pkey, erasures_pending.
-- Most rows read: 256 + 2.
-- Regions accessed: the primary.
SELECT clock_timestamp(), concat_ws(' ', {{.Identity}}, sum(next_offset), (SELECT max(epoch) FROM {{.Schema}}topology))
  FROM {{.Schema}}slots WHERE slot >= 0
HAVING current_setting('transaction_read_only') = 'off' AND NOT bool_or(counts_async)
   AND (SELECT min(due_at) FROM {{.Schema}}erasures WHERE user_id <> '') IS NULL;
