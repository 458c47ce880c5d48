-- Inserts the reactions of keys that have no row. A row that appeared since the read is an error (23505), and nothing commits.
-- Index: reactions_pkey.
-- Most rows read: 0.
-- Regions accessed: the slot's.
INSERT INTO {{.Schema}}reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at, backdated_at)
SELECT u.slot, u.video_id, u.user_id, u.reaction, u.version, u.counter_slot, coalesce(u.updated_at, now()), CASE WHEN u.updated_at IS NOT NULL THEN now() END
  FROM unnest($1::INT8[], $2::TEXT[], $3::TEXT[], $4::INT2[], $5::INT8[], $6::INT8[], $7::TIMESTAMPTZ[]) AS u (slot, video_id, user_id, reaction, version, counter_slot, updated_at);
