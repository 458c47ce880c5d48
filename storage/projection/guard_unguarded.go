//go:build unguarded

package projection

import (
	"context"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/sqldb"
	"likewise/storage/txn"
)

// injectFault breaks a step between its read and its write, as LIKEWISE_UNGUARDED says.
// It ignores errors: a control without its fault finds no violation, and so fails too.
func injectFault(ctx context.Context, store *sqldb.DB, s step, deltas map[storage.ShardKey]storage.Tally) {
	if !guard.InForce("cursor-with-counts") {
		_ = store.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
			txn.AddToCounterShards(tx, deltas)
			return nil
		})
		clear(deltas)
	}
	if !guard.InForce("as-of-with-head") {
		now, _ := store.Now(ctx)
		for i := range s.asOf {
			s.asOf[i] = now
		}
	}
}
