package transfer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// ErrErased means that a merge would move an erased user's reactions, or store an erased user's id again.
var ErrErased = errors.New("erased users stay erased")

// Backup is a file of JSON lines that holds the reactions that [Clear] has removed. It only grows, so several
// processes can share it.
type Backup struct{ file *os.File }

// OpenBackup opens or creates a backup file. It refuses a file of another format.
func OpenBackup(name string) (*Backup, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}

	b := &Backup{file}
	if err := cmp.Or(b.endLastLine(), syncDirectory(filepath.Dir(name))); err != nil {
		file.Close()
		return nil, err
	}
	return b, nil
}

// Close closes the file. All its lines are already on disk.
func (b *Backup) Close() { b.file.Close() }

// endLastLine appends a newline if a crash has left the backup's last line incomplete, so that the next record
// starts on its own line. No data is lost: Clear removes a reaction only after its whole line is on disk.
func (b *Backup) endLastLine() error {
	size, err := b.file.Seek(0, io.SeekEnd)
	if err != nil || size == 0 {
		return err
	}

	const lineStart = `{"created_at":`
	start := make([]byte, min(size, int64(len(lineStart))))
	if _, err := b.file.ReadAt(start, 0); err != nil {
		return err
	}
	start, _, _ = bytes.Cut(start, []byte("\n"))
	if !bytes.HasPrefix([]byte(lineStart), start) {
		return fmt.Errorf("%s holds other data: name a new file", b.file.Name())
	}

	end := []byte{0}
	if _, err := b.file.ReadAt(end, size-1); err != nil || end[0] == '\n' {
		return err
	}
	_, err = b.file.WriteString("\n")
	return err
}

// syncDirectory makes the names of a directory's new files survive a power failure.
func syncDirectory(name string) error {
	directory, err := os.Open(name)
	if err != nil {
		return err
	}
	defer directory.Close()

	return directory.Sync()
}

// save appends reactions with one write, and returns when they are on disk.
func (b *Backup) save(reactions []sqlstore.ListEntry) error {
	var lines bytes.Buffer
	err := Export(&lines, "jsonl", func(sqlstore.ListEntry) (page []sqlstore.ListEntry, _ error) {
		page = reactions
		reactions = nil
		return page, nil
	}, func() {})
	if err != nil {
		return err
	}

	if _, err := lines.WriteTo(b.file); err != nil {
		return err
	}
	return b.file.Sync()
}

// Clear removes a user's reactions without erasing the user. Each reaction is on disk in backup before Clear
// removes it. Repeating Clear is safe. The store must be running.
func Clear(ctx context.Context, store *sqlstore.Store, user storage.UserID, backup *Backup) (erasure.Undone, error) {
	undo := erasure.Undo{Store: store, User: user, Cause: storage.CauseAdmin}
	return undo.Run(ctx, func(chunk []sqlstore.ListEntry) ([]sqlstore.ListEntry, error) { return chunk, backup.save(chunk) })
}

// Merge moves the reactions of the user From to a different user, To. Reactions keep their times. If To has already
// reacted to a video, or has undone a reaction to it, that choice stays. From loses each reaction, except where To
// has undone a reaction to the video, or the video is deleted.
type Merge struct {
	// Store must be running.
	Store    *sqlstore.Store
	SlotOf   func(storage.VideoID, storage.UserID) storage.Slot
	From, To storage.UserID
}

// Run writes each reaction for To before it removes the reaction of From, so repeating Run is safe. copied is
// the number of reactions that To has gained. Run records the merge, so that an erasure of To covers From.
func (m Merge) Run(ctx context.Context) (copied int, _ erasure.Undone, _ error) {
	// Record the merge after listing the newest reactions, so that every moved reaction is older than the record.
	record := sync.OnceValue(func() error { return erasure.RecordMerge(ctx, m.Store.DB, m.From, m.To) })

	undo := erasure.Undo{Store: m.Store, User: m.From, Cause: storage.CauseAdmin}
	undone, err := undo.Run(ctx, func(chunk []sqlstore.ListEntry) (selected []sqlstore.ListEntry, _ error) {
		if err := m.checkErasures(ctx, chunk); err != nil {
			return nil, err
		}
		if err := record(); err != nil {
			return nil, err
		}

		for i, reply := range m.Store.SetAll(ctx, sqldb.Column(chunk, m.copyOf)...) {
			if _, deleted := errors.AsType[*storage.VideoStateError](reply.Err); deleted {
				continue
			}
			if reply.Err != nil {
				return nil, reply.Err
			}

			if reply.Result.Changed {
				copied++
			}
			// Remove From's reaction only if To now has one. After an earlier merge in the other direction, To has a
			// tombstone that blocks the copy, and both users would end up without the reaction.
			if reply.Result.Reaction != storage.None {
				selected = append(selected, chunk[i])
			}
		}

		return selected, m.checkErasures(ctx, chunk) // an erasure may have begun during the writes
	})
	if err == nil {
		err = record() // even if From has no reaction, a backup may hold some
	}
	return copied, undone, err
}

func (m Merge) copyOf(e sqlstore.ListEntry) storage.Set {
	return storage.Set{
		Slot: m.SlotOf(e.Video, m.To), Video: e.Video, User: m.To, Desired: e.Reaction, Cause: storage.CauseAdmin,
		// No stored row is older than noTime, so the write never replaces an existing row of the user To.
		ImportedTime: e.UpdatedAt, ReplaceBefore: noTime(),
	}
}

// checkErasures fails if the user To was erased, or if chunk has a reaction from before an erasure of the user From.
// It also restarts that erasure. A merge may have copied reactions to To meanwhile, or left reactions with From.
func (m Merge) checkErasures(ctx context.Context, chunk []sqlstore.ListEntry) error {
	cutoffs, err := erasure.Cutoffs(ctx, m.Store.DB, []storage.UserID{m.From, m.To})
	if err != nil {
		return err
	}

	if _, erased := cutoffs[m.To]; erased {
		return cmp.Or(erasure.Restart(ctx, m.Store.DB, m.To), fmt.Errorf("the new account was erased, and %w", ErrErased))
	}
	if oldest := chunk[len(chunk)-1]; oldest.UpdatedAt.Before(cutoffs[m.From]) {
		return cmp.Or(erasure.Restart(ctx, m.Store.DB, m.From), fmt.Errorf("the old account is being erased, and %w", ErrErased))
	}
	return nil
}
