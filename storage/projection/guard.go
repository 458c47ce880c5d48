//go:build !unguarded

package projection

import (
	"context"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// injectFault does nothing in a normal build. With the build tag unguarded, it can add a bug to
// asynchronous counting, to prove that the tests detect the bug.
func injectFault(context.Context, *sqldb.DB, step, map[storage.ShardKey]storage.Tally) {}
