// Package erasure undoes a user's reactions. The user's id stays in tombstones, idempotency records and the
// change log, until package retention deletes these rows. A pseudonym would not hide the user, because each
// row's slot reveals eight bits of the id.
//
// [Eraser.Erase] stores an erasure and carries it out. [Request] only stores it, and [Job] carries out every
// incomplete erasure. Both first wait for the writes in flight, because a list of reactions would miss those writes.
//
// An erasure covers the reactions from before its cutoff, so a late or repeated erasure keeps the user's new reactions.
// It also covers the ids that were merged into the user: see [RecordMerge].
//
// Restoring a backup can undo an erasure, so each erasure is also written to the application log, as a
// [Receipt]. [Repeat] erases the users of such receipts again.
package erasure

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// record is a row of the table erasures.
type record struct {
	Hash          string
	User          storage.UserID // empty once the erasure is complete
	Cutoff        time.Time
	DueAt         time.Time // the Job carries out erasures in this order
	RetainedUntil *time.Time
}

// Result describes a complete erasure.
type Result struct {
	Cutoff time.Time
	// RetainedUntil is when the last row with the user's id expires. It is nil if old rows are not deleted.
	RetainedUntil *time.Time
	// Warning is empty, unless the id stays in the database for more than 30 days.
	Warning string
}

func (r record) result() Result {
	result := Result{Cutoff: r.Cutoff, RetainedUntil: r.RetainedUntil}
	if r.RetainedUntil == nil {
		result.Warning = "the id stays in the database, because old rows are not deleted: check --sweep-rate"
	} else if r.RetainedUntil.Sub(r.DueAt).Truncate(time.Hour) > 30*24*time.Hour {
		result.Warning = "the id stays in the database for more than 30 days: " +
			"check --changes-retention, --tombstone-lifetime and --idempotency-lifetime"
	}
	return result
}

func readRecords(ctx context.Context, db *sqldb.DB, statement string, args ...any) ([]record, error) {
	return sqldb.Collect(ctx, db.Transact, pgx.RowToStructByPos[record], statement, args...)
}

// hashKey is the secret with which the ids of erased users are hashed. The table erasure_key stores
// it.
type hashKey string

func readKey(ctx context.Context, db *sqldb.DB) (key hashKey, now time.Time, err error) {
	err = db.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
		tx.Queue("erasure_read_key").QueryRow(sqldb.ScanRow(&key, &now))
		return nil
	})
	return key, now, err
}

func (k hashKey) hash(user storage.UserID) string {
	mac := hmac.New(sha256.New, []byte(k))
	mac.Write([]byte(user))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// Hasher returns the function that computes storage.Set.UserHash.
func Hasher(ctx context.Context, db *sqldb.DB) (func(storage.UserID) string, error) {
	key, _, err := readKey(ctx, db)
	return key.hash, err
}

// id returns a fingerprint of the secret that hashes user ids: the hash of the empty id, which no user has.
func (k hashKey) id() string { return k.hash("")[:8] }

func (k hashKey) receipt(r record) Receipt { return Receipt{k.id(), r.Hash, r.Cutoff} }

// Request stores a request to undo the reactions that a user has made until now. Calling it again is safe. It returns
// the user's Receipt, followed by one for each id that was merged into the user. It passes each Receipt to log before
// it commits. So the application log lists every stored erasure, and an operator can repeat the erasures after
// restoring an older backup.
func Request(ctx context.Context, db *sqldb.DB, user storage.UserID, log func(Receipt)) ([]Receipt, error) {
	receipts, _, err := request(ctx, db, user, log)
	return receipts, err
}

// request is like Request, but also returns the row of each receipt.
func request(ctx context.Context, db *sqldb.DB, user storage.UserID, log func(Receipt)) (stored []Receipt, rows []record, _ error) {
	key, now, err := readKey(ctx, db)
	if err != nil {
		return nil, nil, err
	}
	own := record{Hash: key.hash(user), User: user, Cutoff: now}

	// A merge into the user can succeed until the erasure is stored. So the loop reads the merges again after storing
	// the erasure, and ends when it finds no new merge. A time in the far future includes the merges after the cutoff.
	for {
		merged, err := mergedErasures(ctx, db, key, own, now.AddDate(1, 0, 0))
		if err != nil {
			return nil, nil, errors.Join(storage.ErrOutcomeUnknown, err)
		}

		erasures := append([]record{own}, merged...)
		receipts := sqldb.Column(erasures, key.receipt)
		if slices.Equal(sqldb.Column(receipts, Receipt.String), sqldb.Column(stored, Receipt.String)) {
			return stored, rows, nil
		}
		for _, receipt := range receipts {
			log(receipt)
		}

		err = db.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
			rows = nil
			for _, r := range erasures {
				tx.Queue("erasure_request", r.Hash, r.User, r.Cutoff).Query(sqldb.AppendTo(&rows, pgx.RowToStructByPos[record]))
			}
			return nil
		})
		if err != nil {
			return nil, nil, errors.Join(storage.ErrOutcomeUnknown, err)
		}

		stored = receipts
	}
}

// Restart makes the background Job repeat a user's erasure, for the reactions dated before the original request.
func Restart(ctx context.Context, db *sqldb.DB, user storage.UserID) error {
	key, _, err := readKey(ctx, db)
	if err != nil {
		return err
	}

	// The database keeps the later of two cutoffs, so 1970 leaves the stored cutoff unchanged. The zero time is unsafe:
	// if a restore has removed the erasure's row, the Job would read the zero time as "undo every reaction".
	return requestAgain(ctx, db, Receipt{hash: key.hash(user), Cutoff: time.Unix(0, 0)}, user)
}

// requestAgain stores a request to undo a user's reactions from before receipt.Cutoff. user is "" if the database
// holds no data of the receipt's user. The erasure is then stored as complete. Its row is still needed, because it
// keeps imports from bringing the erased reactions back.
func requestAgain(ctx context.Context, db *sqldb.DB, receipt Receipt, user storage.UserID) error {
	return db.Exec(ctx, "erasure_request", receipt.hash, user, receipt.Cutoff)
}

// Progress returns how many of the given erasures are incomplete. If all are complete, last is the Result with the
// latest RetainedUntil, which tells when the database will hold none of the users' ids.
func Progress(ctx context.Context, db *sqldb.DB, receipts []Receipt) (incomplete int, last Result, err error) {
	records, err := readRecords(ctx, db, "erasure_read", sqldb.Column(receipts, func(r Receipt) string { return r.hash }))
	if err != nil {
		return 0, Result{}, err
	}
	if len(records) < len(receipts) {
		return 0, Result{}, errors.New("the erasure is no longer stored, as after a restore: request it again")
	}

	for i, r := range records {
		if r.User != "" {
			incomplete++
		}
		if i == 0 || r.RetainedUntil == nil || last.RetainedUntil != nil && r.RetainedUntil.After(*last.RetainedUntil) {
			last = r.result()
		}
	}
	return incomplete, last, nil
}

// Cutoffs returns the time of the last erasure for each of the users who has one. For an id that was merged into an
// erased user, it returns the time of the merge.
func Cutoffs(ctx context.Context, db *sqldb.DB, users []storage.UserID) (map[storage.UserID]time.Time, error) {
	if found, err := readRecords(ctx, db, "erasure_find_any"); len(found) == 0 {
		return nil, err // if no user was ever erased, the ids need no hashing
	}

	key, _, err := readKey(ctx, db)
	if err != nil {
		return nil, err
	}
	byHash := make(map[string]storage.UserID, len(users))
	for _, user := range users {
		byHash[key.hash(user)] = user
	}

	records, err := readRecords(ctx, db, "erasure_read", slices.Collect(maps.Keys(byHash)))
	if err != nil {
		return nil, err
	}

	cutoffs := map[storage.UserID]time.Time{}
	for _, r := range records {
		cutoffs[byHash[r.Hash]] = r.Cutoff
	}
	return cutoffs, nil
}
