-- Deletes up to $3 idempotency records of some users in a slot.
-- Index: idempotency_pkey.
-- Regions accessed: the slot's.
DELETE FROM {{.Schema}}idempotency WHERE {{.AmongRows "slot, user_id, video_id, key"}} FROM {{.Schema}}idempotency
 WHERE slot = $1::INT8 AND user_id = ANY ($2::TEXT[]) LIMIT $3::INT8));
