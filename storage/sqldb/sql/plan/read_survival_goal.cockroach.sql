-- The database's survival goal: zone or region.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT survival_goal FROM [SHOW SURVIVAL GOAL FROM DATABASE];
