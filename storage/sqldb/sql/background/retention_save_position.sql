-- Stores the last counter shard that the sweeper has scanned, in the cursor of slot 0. next_offset holds the shard's counter_slot.
-- Index: cursors_pkey.
-- Most rows read: 1.
-- Regions accessed: the slot's.
INSERT INTO {{.Schema}}cursors (name, slot, last_key, next_offset, as_of, updated_at)
VALUES ('sweep_shards', 0, $1::TEXT, $2::INT8, now(), now())
    ON CONFLICT (name, slot) DO UPDATE SET last_key = excluded.last_key, next_offset = excluded.next_offset, updated_at = now();
