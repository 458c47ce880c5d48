-- A look-up writes the heads that it locked, so that it cannot commit beside the attempt it asks about.
-- Index: slots_pkey.
-- Regions: the slot's.
UPDATE {{.Schema}}slots SET next_offset = next_offset WHERE {{.Home ""}}slot = ANY ($1::INT8[]);
