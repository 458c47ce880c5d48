package bulk

import _ "embed"

const serverInfoSQL = `
SELECT split_part(version(), ' ', 1) || ' ' || split_part(version(), ' ', 2),
       current_setting('fsync') = 'on' AND current_setting('full_page_writes') = 'on'
       AND current_setting('synchronous_commit') NOT IN ('off')`

//go:embed totals.sql
var totalsSQL string

//go:embed fill.sql
var fillSQL string

//go:embed slow.sql
var slowSQL string
