-- The reconciler's walk through all videos has one cursor, in slot 0.
INSERT INTO {{.Schema}}cursors (name, slot, next_offset, as_of, updated_at) VALUES ('reconcile', 0, 1, now(), now()) ON CONFLICT (name, slot) DO NOTHING;
