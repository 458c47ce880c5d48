//go:build !unguarded

package projection

import (
	"context"

	"likewise/storage"
)

// injectFault does nothing. With the build tag unguarded, it breaks a step for the negative controls.
func injectFault(context.Context, *storage.Store, step, map[storage.ShardKey]storage.Tally) {}
