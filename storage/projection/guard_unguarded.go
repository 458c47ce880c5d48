//go:build unguarded

package projection

import (
	"context"

	"likewise/storage"
)

// injectFault breaks a step between its read and its write, as LIKEWISE_UNGUARDED says.
// It ignores errors: a control without its fault finds no violation, and so fails too.
func injectFault(ctx context.Context, store *storage.Store, s step, deltas map[storage.ShardKey]storage.Tally) {
	if !storage.InForce("cursor-with-counts") {
		_ = store.Transact(ctx, func(_ context.Context, tx *storage.Tx) error {
			tx.AddToCounterShards(deltas)
			return nil
		})
		clear(deltas)
	}
	if !storage.InForce("as-of-with-head") {
		now, _ := store.Now(ctx)
		for i := range s.asOf {
			s.asOf[i] = now
		}
	}
}
