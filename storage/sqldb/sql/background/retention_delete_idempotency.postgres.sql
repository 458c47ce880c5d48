-- Deletes up to $4 idempotency records that expired between the times $2 and $3, and moves the cursor. The outer condition keeps a record that a concurrent write has renewed.
-- Index: idempotency_by_expiry, cursors_pkey.
-- Most rows read: 2 * $4 + 1.
-- Regions accessed: the slot's.
WITH deleted AS (
  DELETE FROM {{.Schema}}idempotency WHERE expires_at <= now() AND ctid = ANY (ARRAY(SELECT ctid FROM {{.Schema}}idempotency
     WHERE slot = $1::INT8 AND key <> '' AND expires_at >= $2::TIMESTAMPTZ AND expires_at <= $3::TIMESTAMPTZ ORDER BY expires_at LIMIT $4::INT8))
  RETURNING expires_at),
moved AS (
  INSERT INTO {{.Schema}}cursors (name, slot, next_offset, as_of, updated_at)
  SELECT 'sweep_idempotency', $1::INT8, 1, max(expires_at), now() FROM deleted HAVING count(*) > 0
      ON CONFLICT (name, slot) DO UPDATE SET as_of = excluded.as_of, updated_at = now() RETURNING 1)
SELECT count(*) FROM deleted;
