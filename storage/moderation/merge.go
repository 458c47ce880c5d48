package moderation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	// mergeMoveRows is the most rows that a step of a merge's first pass reads and moves. It is small, because
	// CockroachDB needs a transaction for each slot.
	mergeMoveRows = 64
	// mergeCountRows is the most rows that a step of a merge's second pass reads.
	mergeCountRows = 10_000
)

// MergeError means that a merge is refused because of one of its ids. The step has moved nothing.
type MergeError struct {
	// Side is "old" or "new".
	Side, Reason string
}

func (e *MergeError) Error() string { return "the " + e.Side + " id " + e.Reason }

// errSameID prevents a merge that would take each reaction for its own copy, and remove it.
var errSameID = &MergeError{"new", "must differ from the old id"}

// Merger moves reactions from an old user or video to a new one. Reactions keep their times. A reaction or a tombstone
// that the new id already has is never replaced.
//
// A merge makes two passes over the old id. The first pass copies each reaction, and then removes the original. So an
// interruption loses nothing. The second pass counts the remaining reactions, which include the reactions that users
// made behind the position of the first pass.
type Merger struct {
	// Store must be running.
	Store  *sqlstore.Store
	SlotOf func(storage.VideoID, storage.UserID) storage.Slot
}

// MergePosition says where a merge continues. It is zero before the first step and after the last step.
type MergePosition struct {
	Counting bool // true in the second pass
	After    sqlstore.ListEntry
}

func (p MergePosition) pageSize() int {
	if p.Counting {
		return mergeCountRows
	}
	return mergeMoveRows
}

// MergeStep is the result of one step of a merge. After an error, more reactions may have changed.
type MergeStep struct {
	Added, Removed, Left int64
	Next                 MergePosition
}

// renameFunc returns the key to which a reaction moves.
type renameFunc func(sqlstore.ListEntry) (storage.VideoID, storage.UserID)

// Users does one step of a merge of two users. It records the merge, so that an erasure of newID covers oldID.
func (m Merger) Users(ctx context.Context, oldID, newID storage.UserID, at MergePosition) (MergeStep, error) {
	if oldID == newID {
		return MergeStep{}, errSameID
	}

	page, err := m.Store.ListByUser(ctx, oldID, at.After, at.pageSize())
	if err != nil {
		return MergeStep{}, err
	}
	if err := m.checkErasures(ctx, oldID, newID, page); err != nil {
		return MergeStep{}, err
	}

	// The record covers the reactions that are older than the record. The first page has the newest reactions, so one
	// record covers all steps. An empty page needs the record too, because a backup may hold reactions of oldID.
	if at == (MergePosition{}) {
		if err := erasure.RecordMerge(ctx, m.Store.DB, oldID, newID); err != nil {
			return MergeStep{}, err
		}
	}

	return m.step(ctx, at, page, func(e sqlstore.ListEntry) (storage.VideoID, storage.UserID) { return e.Video, newID })
}

// checkErasures fails if newID was erased, or if an erasure of oldID covers a reaction in page.
func (m Merger) checkErasures(ctx context.Context, oldID, newID storage.UserID, page []sqlstore.ListEntry) error {
	cutoffs, err := erasure.Cutoffs(ctx, m.Store.DB, []storage.UserID{oldID, newID})
	if err != nil {
		return err
	}

	if _, erased := cutoffs[newID]; erased {
		return &MergeError{"new", "names an erased user, and erased users stay erased"}
	}

	if len(page) > 0 && page[len(page)-1].UpdatedAt.Before(cutoffs[oldID]) {
		// An interrupted import can leave such a reaction behind a complete erasure. It would block every merge.
		err := erasure.Restart(ctx, m.Store.DB, oldID)
		return cmp.Or[error](err, &MergeError{"old", "names a user who is being erased"})
	}
	return nil
}

// Videos does one step of a merge of two videos. The old video may have any state.
func (m Merger) Videos(ctx context.Context, oldID, newID storage.VideoID, at MergePosition) (MergeStep, error) {
	if oldID == newID {
		return MergeStep{}, errSameID
	}

	states, err := m.Store.ListVideoStates(ctx, newID, 1)
	if err != nil {
		return MergeStep{}, err
	}
	if len(states) > 0 && states[0].Video == newID && states[0].State == storage.VideoDeleted {
		return MergeStep{}, &MergeError{"new", "names a deleted video: enable the video first"}
	}

	page, err := m.Store.ScanVideo(ctx, oldID, at.After, at.pageSize())
	if err != nil {
		return MergeStep{}, err
	}

	return m.step(ctx, at, page, func(e sqlstore.ListEntry) (storage.VideoID, storage.UserID) { return newID, e.User.Moved(oldID, newID) })
}

// step moves or counts the reactions in a page of rows.
func (m Merger) step(ctx context.Context, at MergePosition, page []sqlstore.ListEntry, rename renameFunc) (step MergeStep, _ error) {
	if len(page) == at.pageSize() {
		step.Next = MergePosition{at.Counting, page[len(page)-1]}
	} else if !at.Counting {
		step.Next.Counting = true
	}

	reactions := slices.DeleteFunc(page, func(e sqlstore.ListEntry) bool { return e.Reaction == storage.None })
	if at.Counting {
		step.Left = int64(len(reactions))
		return step, nil
	}

	err := m.move(ctx, reactions, rename, &step)
	return step, err
}

// move copies reactions to their new keys, removes the originals, and counts both in step.
func (m Merger) move(ctx context.Context, reactions []sqlstore.ListEntry, rename renameFunc, step *MergeStep) error {
	hash, err := erasure.Hasher(ctx, m.Store.DB)
	if err != nil {
		return err
	}

	copies := sqldb.Column(reactions, func(e sqlstore.ListEntry) storage.Set {
		video, user := rename(e)
		return storage.Set{
			Slot: m.SlotOf(video, user), Video: video, User: user, Desired: e.Reaction, Cause: storage.CauseAdmin,
			UserHash: hash(user), // the user may have been erased since the read
			// No stored row is older than 1970, so a copy never replaces a row.
			ImportedTime: e.UpdatedAt, ReplaceBefore: time.Unix(0, 0),
		}
	})

	var removals []storage.Set
	for i, reply := range m.Store.SetAll(ctx, copies...) {
		if _, deleted := errors.AsType[*storage.VideoStateError](reply.Err); deleted || errors.Is(reply.Err, storage.ErrErased) {
			continue
		}
		if reply.Err != nil {
			return reply.Err
		}

		if reply.Result.Changed {
			step.Added++
		}

		// Remove the original only if the new id now has a reaction. After an earlier merge in the other direction, a
		// tombstone blocks the copy, and both ids would end up without the reaction.
		if reply.Result.Reaction != storage.None {
			e := reactions[i]
			removals = append(removals, storage.Set{
				Slot: e.Slot, Video: e.Video, User: e.User, Desired: storage.None, Cause: storage.CauseAdmin, ExpectedVersion: &e.Version,
				Copy: &copies[i], // a concurrent merge may remove the copy first
			})
		}
	}

	for _, reply := range m.Store.SetAll(ctx, removals...) {
		if _, changed := errors.AsType[*storage.VersionMismatchError](reply.Err); changed {
			continue // the user's newer reaction stays
		}
		if reply.Err != nil {
			return reply.Err
		}
		if reply.Result.Changed {
			step.Removed++
		}
	}
	return nil
}
