//go:build !unguarded

package projection

import (
	"context"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// injectFault does nothing. With the build tag unguarded, it breaks a step for the negative controls.
func injectFault(context.Context, *sqldb.DB, step, map[storage.ShardKey]storage.Tally) {}
