SELECT set_config(name, value, true)
  FROM (VALUES %s('synchronous_commit', 'on')) AS settings (name, value)
 WHERE name <> 'synchronous_commit' OR current_setting(name) = 'off'
