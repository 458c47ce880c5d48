-- Precedes a step of a migration, in its transaction. A step that waits for a lock blocks all later statements on that table.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT set_config('lock_timeout', '3s', true), set_config('statement_timeout', '0', true),
       CASE WHEN current_setting('synchronous_commit') = 'off' THEN set_config('synchronous_commit', 'on', true) END;
