package storage

import (
	"time"
)

// Set is a write: it requests a reaction for one (video, user).
type Set struct {
	Slot    Slot
	Video   VideoID
	User    UserID
	Desired Reaction

	// ExpectedVersion, if not nil, makes the write conditional: the reaction
	// must have this version. 0 means that the reaction is NONE, with or
	// without a row.
	ExpectedVersion *int64

	// IdempotencyKey, if not empty, makes a repeat of the write return the stored result and
	// change nothing. Its scope is (Video, User).
	IdempotencyKey string

	// AwaitCommit, if not nil, extends the wait for a COMMIT that was sent before the write's context ended.
	// The wait then lasts until this channel is closed, or the primary is down.
	AwaitCommit <-chan struct{}

	// DeletedGeneration is set only by the job that removes a deleted video's reactions. It is the version number of
	// the video's state at the deletion. If that version has changed, the deletion was undone, and the write fails
	// with ErrRestored.
	DeletedGeneration int64

	// Cause says why the write is made, and is stored in the change log. Some causes bypass the video's state:
	// imports and operators may write to a disabled video, and a user's erasure or an operator may remove reactions
	// even from a deleted video.
	Cause Cause

	// ImportedTime, if not zero, becomes the row's updated_at. The write is a no-op if the row was updated at that
	// time or later. A tombstone (the row of an undone reaction) always gets the current time, because the
	// retention job deletes tombstones in the order of their times.
	ImportedTime time.Time

	// ReplaceBefore is set by an import in overwrite mode, to the time at which the import started. The write then
	// replaces any row last updated before that time, even a row newer than ImportedTime. Rows updated since then
	// stay unchanged.
	ReplaceBefore time.Time

	// UserHash, if not empty, is the hash under which an erasure of User would be stored. The write then fails with
	// ErrErased if ImportedTime is before the cutoff of such an erasure.
	UserHash string

	// ClearStart, if not zero, names the clear that removes this reaction. The transaction then also stores a record of
	// the reaction, from which the clear can be undone. Such a write must have an ExpectedVersion.
	ClearStart time.Time

	// Copy, if not nil, is the write by which a merge has copied this reaction. This write is then a no-op unless the
	// key of Copy still has a reaction.
	Copy *Set

	// DryRun makes the write change nothing. Its result has only Previous, Reaction and Changed.
	DryRun bool

	// OverLimit says which quotas the client has used up: for reactions, for idempotency keys, or both. A write that
	// needs such a quota fails with a LimitError. The exception is an undo (NONE), which succeeds without storing
	// its idempotency key.
	OverLimit Usage
}

// Usage names the parts of a write that count against a client's limits.
type Usage struct {
	// Reaction is true if the write changes the user's reaction to LIKE or DISLIKE.
	Reaction bool
	// Key is true if the write stores a new idempotency key.
	Key bool
}

// Result is the outcome of a write.
type Result struct {
	Previous Reaction
	Reaction Reaction
	Version  int64
	Changed  bool

	// Used says whether the write stored a reaction or an idempotency key. A repeat of an idempotency key stores nothing.
	Used Usage

	// CommittedAt is the database's clock, read after the commit. Counts with a later AsOf include this write.
	CommittedAt time.Time

	// Identity identifies the database that committed the write. It changes whenever the database
	// may have lost writes, as in a restore.
	Identity string

	// Shard is the counter shard that counts this reaction, with its values after the transaction, even if the write
	// changed nothing. It is nil if the reaction has no row, or if an error during or after COMMIT lost the values.
	Shard *CounterShard

	// Counts holds the video's counts, and is set only if a background job updates the slot's counts. It
	// includes this user's changes that the job has not counted yet. It may be nil while the job is far behind.
	Counts *Counts
}

// Counts are the counts of a video. They include every write acknowledged before AsOf.
type Counts struct {
	Tally
	AsOf time.Time
}

// MinTombstoneLifetime is how long the row of an undone reaction must be kept, so that the reaction's version never
// repeats. After the row is deleted, the next write takes its version from the clock, which must have passed the old
// version by then. The undo and the next write may each use a clock reading that is 5 s old after a lock wait, hence
// 10 s.
//
// A longer lifetime also tolerates a database clock that is set back: by one second for each additional second.
const MinTombstoneLifetime = 10 * time.Second

// State is the reaction of one (video, user). Version 0 means that the database has no row for the reaction.
type State struct {
	Reaction Reaction
	Version  int64
}

// Key identifies one reaction of a given user.
type Key struct {
	Slot  Slot
	Video VideoID
}

// VideoReaction is one reaction and the state of its video.
type VideoReaction struct {
	State
	Video VideoState
}
