-- Which of these heads nobody holds. Sent where a batch has waited in vain for one of its heads, and nobody knows for which.
-- Index: slots_pkey.
-- Regions: the slot's.
SELECT slot FROM {{.Schema}}slots WHERE slot = ANY ($1::INT8[]) FOR UPDATE SKIP LOCKED;
