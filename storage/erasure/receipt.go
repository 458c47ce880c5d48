package erasure

import (
	"bufio"
	"context"
	"io"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// Receipt records a user's erasure in the application log, so that the erasure can be repeated after a
// restore. It holds a keyed hash instead of the user's id.
type Receipt struct {
	keyID, hash string
	// Cutoff is when the user's erasure was requested, or when the id was merged into an erased user. A repeated
	// erasure undoes only earlier reactions.
	Cutoff time.Time
}

const receiptPrefix = "likewise-erasure_"

// String encodes the Receipt as one word that no log format escapes. Keep the encoding stable: later
// releases parse it from old logs.
func (r Receipt) String() string {
	return receiptPrefix + r.keyID + "_" + r.hash + "_" + r.Cutoff.UTC().Format(time.RFC3339Nano)
}

// ReadReceipts searches an application log of any format for receipts, the records of user erasures. It returns each
// user's latest receipt, and the line numbers of damaged receipts. An attacker could get a forged receipt logged,
// for example in a request header. So ReadReceipts accepts only receipts with the fingerprint of this database's
// secret key, which clients do not know.
func ReadReceipts(ctx context.Context, db *sqldb.DB, log io.Reader) (receipts []Receipt, damaged []int, err error) {
	key, now, err := readKey(ctx, db)
	if err != nil {
		return nil, nil, err
	}

	pattern := regexp.MustCompile(receiptPrefix + key.id() + `(?:_([0-9a-f]{32})_([0-9T:.-]+Z))?`)
	latest := map[string]Receipt{}
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, 64<<20)

	for number := 1; lines.Scan(); number++ {
		for _, match := range pattern.FindAllStringSubmatch(lines.Text(), -1) {
			if cutoff, err := time.Parse(time.RFC3339Nano, match[2]); err != nil || cutoff.After(now) {
				damaged = append(damaged, number)
			} else if cutoff.After(latest[match[1]].Cutoff) {
				latest[match[1]] = Receipt{key.id(), match[1], cutoff}
			}
		}
	}

	return slices.Collect(maps.Values(latest)), damaged, lines.Err()
}

// Repeat requests again the logged erasures that the database has lost, as after a restore, or whose users still have
// reactions from before the cutoff. It returns how many of their users it found. A Receipt holds only a hash, so Repeat
// hashes every stored user id to find the users. It calls progress for each id.
func Repeat(ctx context.Context, store *sqlstore.Store, receipts []Receipt, progress func()) (found int, err error) {
	key, _, err := readKey(ctx, store.DB)
	if err != nil {
		return 0, err
	}

	logged := map[string]Receipt{}
	for _, receipt := range receipts {
		logged[receipt.hash] = receipt
	}
	stored, err := readRecords(ctx, store.DB, "erasure_read", slices.Collect(maps.Keys(logged)))
	if err != nil {
		return 0, err
	}

	again := maps.Clone(logged)
	for _, r := range stored {
		if !r.Cutoff.Before(logged[r.Hash].Cutoff) {
			delete(again, r.Hash)
		}
	}

	users := map[string]storage.UserID{}
	err = scanUsers(ctx, store, func(e sqlstore.ListEntry) {
		hash := key.hash(e.User)
		if e.Reaction != storage.None && e.UpdatedAt.Before(logged[hash].Cutoff) {
			again[hash] = logged[hash]
		}
		if _, ok := again[hash]; ok {
			users[hash] = e.User
		}
		progress()
	})
	if err != nil {
		return len(users), err
	}

	for hash, receipt := range again {
		if err := requestAgain(ctx, store.DB, receipt, users[hash]); err != nil {
			return len(users), err
		}
	}
	return len(users), nil
}

// scanUsers visits every reaction, tombstone, change and idempotency record. The entry of a change or an idempotency
// record has only the user's id.
func scanUsers(ctx context.Context, store *sqlstore.Store, visit func(sqlstore.ListEntry)) error {
	type row struct {
		Slot   storage.Slot
		User   storage.UserID
		Offset int64
	}
	scan := func(statement string, position func(row) any) error {
		return sqlstore.WalkPages(func(after row) ([]row, error) {
			return sqldb.Collect(ctx, store.DB.Snapshot, pgx.RowToStructByPos[row], statement, after.Slot, position(after))
		}, func(r row) error {
			visit(sqlstore.ListEntry{User: r.User})
			return nil
		})
	}

	if err := scan("erasure_scan_changes", func(r row) any { return r.Offset }); err != nil {
		return err
	}
	if err := scan("erasure_scan_idempotency", func(r row) any { return r.User }); err != nil {
		return err
	}
	return sqlstore.WalkPages(func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error) { return store.ListAll(ctx, after) },
		func(e sqlstore.ListEntry) error {
			visit(e)
			return nil
		})
}
