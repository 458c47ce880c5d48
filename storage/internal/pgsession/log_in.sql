SELECT pg_backend_pid() = $1::INT8,
       CASE WHEN pg_backend_pid() = $1::INT8 AND current_setting('synchronous_commit') = 'off'
            THEN set_config('synchronous_commit', 'on', false) END
