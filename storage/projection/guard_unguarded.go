//go:build unguarded

package projection

import (
	"context"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

// injectFault adds the counting bug that LIKEWISE_UNGUARDED names, to prove that the tests detect it.
// One bug commits counts separately from the change log position; the other marks stale counts as
// current. Ignoring errors is safe: if the bug is not injected, the test that expects it fails.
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
