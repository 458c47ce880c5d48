SELECT a.backend_xmin::TEXT
  FROM pg_catalog.pg_stat_activity AS a
 WHERE a.backend_xmin IS NOT NULL
   AND (a.datname = current_database() OR a.datname IS NULL)
   AND a.pid NOT IN (SELECT v.pid FROM pg_catalog.pg_stat_progress_vacuum AS v)
 ORDER BY age(a.backend_xmin) DESC
 LIMIT 1
