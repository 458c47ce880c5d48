// Package erasure removes a user's reactions, and then the user's id, from the database.
//
// [Request] stores the erasure, and [Job] carries it out in the background. Reactions that the user
// changes after the request stay. Restoring a backup can undo an erasure, so each erasure is also
// written to the application log, as a [Receipt]. [Repeat] erases the users of such receipts again.
package erasure

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// An erasure's progress starts at removing (the user's reactions are being removed) and ends at
// complete. A value between them is the next slot from which the user's id must be removed.
const (
	removing = -1
	complete = storage.Slots
)

// record is a row of the table erasures.
type record struct {
	Hash        string
	User        storage.UserID
	Salt        string
	Cutoff      time.Time
	Step        int64
	RequestedAt time.Time
}

func readRecords(ctx context.Context, store *sqlstore.Store, statement string, args ...any) ([]record, error) {
	return sqldb.Collect(ctx, store.Transact, pgx.RowToStructByPos[record], statement, args...)
}

// hashKey is the secret with which the ids of erased users are hashed. The table erasure_key stores
// it.
type hashKey string

func readKey(ctx context.Context, store *sqlstore.Store) (key hashKey, now time.Time, err error) {
	err = store.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
		tx.Queue("erasure_read_key").QueryRow(func(row pgx.Row) error { return row.Scan(&key, &now) })
		return nil
	})
	return key, now, err
}

func (k hashKey) hash(user storage.UserID) string {
	mac := hmac.New(sha256.New, []byte(k))
	mac.Write([]byte(user))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// id returns a fingerprint of the secret that hashes user ids: the hash of the empty id, which no user has.
func (k hashKey) id() string { return k.hash("")[:8] }

// Request stores a request to erase a user. Repeating it is safe. It passes a record of the request to log
// before the commit, so an operator can repeat every erasure from the application log after a database restore.
func Request(ctx context.Context, store *sqlstore.Store, user storage.UserID, log func(Receipt)) (Receipt, error) {
	key, now, err := readKey(ctx, store)
	if err != nil {
		return Receipt{}, err
	}
	receipt := Receipt{keyID: key.id(), hash: key.hash(user), Cutoff: now}
	log(receipt)
	if err := save(ctx, store, receipt, user); err != nil {
		return receipt, errors.Join(storage.ErrOutcomeUnknown, err)
	}
	return receipt, nil
}

// Restart runs a user's stored erasure again. Reactions that are newer than the original request stay.
func Restart(ctx context.Context, store *sqlstore.Store, user storage.UserID) error {
	key, _, err := readKey(ctx, store)
	if err != nil {
		return err
	}
	return save(ctx, store, Receipt{hash: key.hash(user)}, user)
}

// save stores a request to erase a user, for the background job. An empty user means that the database holds no data of
// that user. A new request is then stored as complete, and only keeps imports from bringing the erased reactions back.
func save(ctx context.Context, store *sqlstore.Store, receipt Receipt, user storage.UserID) error {
	salt, step := rand.Text(), removing
	if user == "" {
		salt, step = "", complete
	}
	return store.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
		tx.Queue("erasure_request", receipt.hash, user, salt, receipt.Cutoff, step)
		return nil
	})
}

// Progress reports how far the slowest of the given user erasures is. It returns -1 while that erasure removes
// reactions. Afterwards it returns the number of slots whose change log no longer holds the user's id.
func Progress(ctx context.Context, store *sqlstore.Store, receipts []Receipt) (int64, error) {
	var hashes []string
	for _, receipt := range receipts {
		hashes = append(hashes, receipt.hash)
	}
	records, err := readRecords(ctx, store, "erasure_read", hashes)
	if err == nil && len(records) < len(receipts) {
		err = errors.New("the erasure is no longer stored, as after a restore: request it again")
	}
	step := int64(complete)
	for _, r := range records {
		step = min(step, r.Step)
	}
	return step, err
}

// Cutoffs returns the time of the last erasure for each of the users who has one.
func Cutoffs(ctx context.Context, store *sqlstore.Store, users []storage.UserID) (map[storage.UserID]time.Time, error) {
	if found, err := readRecords(ctx, store, "erasure_find_any"); len(found) == 0 {
		return nil, err // if no user was ever erased, the ids need no hashing
	}
	key, _, err := readKey(ctx, store)
	if err != nil {
		return nil, err
	}
	byHash := make(map[string]storage.UserID, len(users))
	for _, user := range users {
		byHash[key.hash(user)] = user
	}
	records, err := readRecords(ctx, store, "erasure_read", slices.Collect(maps.Keys(byHash)))
	cutoffs := map[storage.UserID]time.Time{}
	for _, r := range records {
		cutoffs[byHash[r.Hash]] = r.Cutoff
	}
	return cutoffs, err
}
