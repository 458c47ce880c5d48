package erasure

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// RecordMerge stores keyed hashes of two ids, and the time. A later erasure of newID then covers the reactions
// that oldID has made until now. A hash cannot find those reactions, so RecordMerge also stores oldID encrypted.
// The first erasure that covers oldID removes the encrypted id.
func RecordMerge(ctx context.Context, db *sqldb.DB, oldID, newID storage.UserID) error {
	key, _, err := readKey(ctx, db)
	if err != nil {
		return err
	}

	sealed := key.sealer(newID).Seal(nil, nil, []byte(oldID), nil) //nolint:gosec // the cipher chooses a random nonce
	return db.Exec(ctx, "erasure_insert_merge", key.hash(newID), key.hash(oldID), sealed)
}

// sealer returns the cipher for the ids that were merged into newID. The stored hash of newID does not reveal its key.
func (k hashKey) sealer(newID storage.UserID) cipher.AEAD {
	// These calls cannot fail with a key of 32 bytes.
	key, _ := hkdf.Key(sha256.New, []byte(k), nil, string(newID), 32)
	block, _ := aes.NewCipher(key)
	sealer, _ := cipher.NewGCMWithRandomNonce(block)
	return sealer
}

// merge is a row of the table likewise_merges.
type merge struct {
	OldHash  string
	At       time.Time
	SealedID []byte
}

// mergedErasures returns an erasure for each id that was merged into a user before the given time, directly or
// through other ids. Each cutoff is the time of the id's merge. The erasures are sorted by hash.
func mergedErasures(ctx context.Context, db *sqldb.DB, key hashKey, user record, before time.Time) ([]record, error) {
	found := map[string]record{}

	var follow func(into record, before time.Time) error
	follow = func(into record, before time.Time) error {
		return sqlstore.WalkPages(func(after merge) ([]merge, error) {
			return sqldb.Collect(ctx, db.Transact, pgx.RowToStructByPos[merge], "erasure_list_merges", into.Hash, after.OldHash, after.At)
		}, func(m merge) error {
			// An old id may still be in use. Reactions that it gained after its own merge never reached the erased user.
			if m.At.After(before) || !m.At.After(found[m.OldHash].Cutoff) {
				return nil
			}

			// Open fails if an earlier erasure has removed the sealed id. That erasure undoes the reactions, so no id is needed.
			oldID, _ := key.sealer(into.User).Open(nil, nil, m.SealedID, nil)
			found[m.OldHash] = record{Hash: m.OldHash, User: storage.UserID(oldID), Cutoff: m.At}
			return follow(found[m.OldHash], m.At)
		})
	}
	err := follow(user, before)

	delete(found, user.Hash) // merges in both directions lead back to the user
	return sqldb.Column(slices.Sorted(maps.Keys(found)), func(hash string) record { return found[hash] }), err
}
