package erasure

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// RecordMerge stores keyed hashes of two ids, and the time. A later erasure of newID then covers the reactions
// that oldID has made until now.
func RecordMerge(ctx context.Context, db *sqldb.DB, oldID, newID storage.UserID) error {
	key, _, err := readKey(ctx, db)
	if err != nil {
		return err
	}

	_, err = readRecords(ctx, db, "erasure_insert_merge", key.hash(newID), key.hash(oldID))
	return err
}

// merge is a row of the table likewise_merges.
type merge struct {
	OldHash string
	At      time.Time
}

// mergedReceipts returns a receipt for each id that was merged into an erased user before the given time, directly or
// through other ids. Each receipt's cutoff is the time of the id's merge. The receipts are sorted by hash.
func mergedReceipts(ctx context.Context, db *sqldb.DB, erased Receipt, before time.Time) ([]Receipt, error) {
	found := map[string]Receipt{}

	var follow func(newHash string, before time.Time) error
	follow = func(newHash string, before time.Time) error {
		return sqlstore.WalkPages(func(after merge) ([]merge, error) {
			return sqldb.Collect(ctx, db.Transact, pgx.RowToStructByPos[merge], "erasure_list_merges", newHash, after.OldHash, after.At)
		}, func(m merge) error {
			// An old id may still be in use. Reactions that it gained after its own merge never reached the erased user.
			if m.At.After(before) || !m.At.After(found[m.OldHash].Cutoff) {
				return nil
			}

			found[m.OldHash] = Receipt{erased.keyID, m.OldHash, m.At}
			return follow(m.OldHash, m.At)
		})
	}
	err := follow(erased.hash, before)

	delete(found, erased.hash) // merges in both directions lead back to the user
	return sqldb.Column(slices.Sorted(maps.Keys(found)), func(hash string) Receipt { return found[hash] }), err
}
