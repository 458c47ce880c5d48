-- Deletes up to $4 tombstones of some users in a slot, whose head must be locked. A tombstone stays if its change may be unprojected: at offset $3 or later.
-- Index: reactions_undone_by_user, reactions_pkey, changes_pkey.
-- Regions accessed: the slot's.
DELETE FROM {{.Schema}}reactions WHERE reaction < 1 AND {{.AmongRows "slot, video_id, user_id"}} FROM {{.Schema}}reactions
 WHERE user_id = ANY ($2::TEXT[]) AND slot = $1::INT8 AND reaction < 1 AND user_id <> ''
   AND (video_id, user_id) NOT IN (SELECT c.video_id, c.user_id FROM {{.Schema}}changes AS c WHERE c.slot = $1::INT8 AND c.log_offset >= $3::INT8)
 ORDER BY user_id LIMIT $4::INT8));
