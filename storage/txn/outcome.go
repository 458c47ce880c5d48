package txn

import (
	"likewise/storage/sqldb"
)

const findFreeHeads sqldb.Statement = "find_free_heads"

const readAttempts sqldb.Statement = "read_attempts"
