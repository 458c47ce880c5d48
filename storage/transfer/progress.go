package transfer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

// repeatWindow is how long importing the same file again succeeds and does nothing, so that a
// script can safely retry. A later import of that file is probably a mistake, and fails.
const repeatWindow = 24 * time.Hour

// ErrRevives means that the file was already imported, or that an unfinished import has outlasted tombstones.
// Importer.Again accepts the risk.
var ErrRevives = errors.New("the import may bring back reactions that users have undone since")

// errRollBack ends a dry run's transaction without a commit.
var errRollBack = errors.New("roll back")

// identify returns the key under which an import stores its progress: a hash of the file's content and of the
// options for interpreting it.
func (im Importer) identify(file io.Reader) (string, error) {
	hash := sha256.New()
	if err := json.NewEncoder(hash).Encode([]any{im.Format, im.Overwrite}); err != nil {
		return "", err
	}

	_, err := io.Copy(hash, file)
	return hex.EncodeToString(hash.Sum(nil)), err
}

// begin stores the start of a new import, or reads the progress of an earlier one.
func (r *run) begin(ctx context.Context, file io.Reader) (err error) {
	r.hash, err = r.identify(file)
	if err != nil {
		return err
	}
	r.identity = r.Store.Identity()

	var finished bool
	var now time.Time
	err = r.Store.DB.Transact(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		tx.Queue("transfer_begin", r.hash, r.Again).QueryRow(sqldb.ScanRow(&r.started, &r.lastLine, &r.deleted, &finished, &now))
		if r.DryRun {
			return cmp.Or(tx.Flush(ctx), errRollBack)
		}
		return nil
	})

	switch {
	case err != nil && !errors.Is(err, errRollBack):
		return err
	case finished && now.Sub(r.started) > repeatWindow:
		return fmt.Errorf("this file was imported at %s: %w", r.started.UTC().Format(time.RFC3339), ErrRevives)
	case finished:
		r.lastLine = math.MaxInt
	case r.started.Before(now) || r.Again:
		r.maybeStored = chunkLines
	}

	if !guard.ImportStart {
		r.started = now
	}
	return nil
}

// checkTombstones fails if the sweeper has deleted the tombstone of an undo from after the import's first start.
// Only that tombstone kept the import from storing the reaction again.
func (r *run) checkTombstones(ctx context.Context) error {
	swept, err := sqldb.Collect(ctx, r.Store.DB.Read, pgx.RowTo[bool], "transfer_find_swept", r.started)
	if err != nil || !swept[0] || r.Again {
		return err
	}
	return fmt.Errorf("this import began at %s, more than --tombstone-lifetime ago: %w", r.started.UTC().Format(time.RFC3339), ErrRevives)
}

// saveProgress stores the number of the file's last imported line, so that an interrupted import can
// resume. 0 marks the import as finished.
func (r *run) saveProgress(ctx context.Context, line int) error {
	if r.DryRun {
		return nil
	}

	return r.Store.DB.Transact(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		if err := r.checkIdentity(ctx, tx); err != nil {
			return err
		}
		tx.Queue("transfer_save_progress", r.hash, line, line == 0, r.deleted)
		return nil
	})
}

// checkIdentity fails if the database may have lost writes since the import began.
func (r *run) checkIdentity(ctx context.Context, tx *sqldb.Tx) error {
	if err := tx.Flush(ctx); err != nil {
		return err
	}
	if tx.Identity() != r.identity {
		return errors.New("the database was restarted or restored, and may have lost lines")
	}
	return nil
}
