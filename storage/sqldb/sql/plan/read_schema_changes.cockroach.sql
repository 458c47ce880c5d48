-- The unfinished schema changes that the user may see, in all databases.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
SELECT job_id::TEXT, status, description FROM [SHOW JOBS]
 WHERE job_type IN ('SCHEMA CHANGE', 'NEW SCHEMA CHANGE', 'TYPEDESC SCHEMA CHANGE')
   AND status IN ('pending', 'running', 'pause-requested', 'paused', 'cancel-requested', 'reverting')
 ORDER BY job_id;
