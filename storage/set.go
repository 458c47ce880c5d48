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

	// DeletedGeneration, if not 0, marks a write that removes a deleted video's reaction. It is the video's
	// number of state changes at the deletion. The write fails with ErrRestored if the state has changed since.
	DeletedGeneration int64

	// Cause is stored in the change log. An import and an operator's write succeed on a disabled video.
	// An erasure and an operator's undo also succeed on a deleted video.
	Cause Cause

	// ImportedTime, if not zero, becomes the row's updated_at. The write is a no-op if the row was updated at that
	// time or later. A tombstone (the row of an undone reaction) always gets the current time, because the
	// retention job deletes tombstones in the order of their times.
	ImportedTime time.Time

	// ReplaceBefore, if not zero, lets a write with an ImportedTime replace any row that was updated before
	// ReplaceBefore. The write is a no-op if the row is newer.
	ReplaceBefore time.Time

	// DryRun makes the write change nothing. Its result has only Previous, Reaction and Changed.
	DryRun bool

	// OverLimit says whether the client's limits forbid it to store a reaction or an idempotency key. A write that needs
	// to store a forbidden item fails with a LimitError. A write of NONE succeeds, but without its idempotency key.
	OverLimit Usage
}

// Usage names the parts of a write that count against a client's limits.
type Usage struct {
	// Reaction is a change to LIKE or DISLIKE: a new reaction or a switch.
	Reaction bool
	// Key is a new idempotency key.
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

// MinTombstoneLifetime is the shortest time for which the row of an undone reaction must stay. A new row takes its version
// from the clock, so an earlier deletion could let the next row of the same key repeat a version. The undo and the next
// write each read the clock when their transaction starts. Each may then wait up to 5 s for its lock, hence 10 s.
//
// The database's clock may go back by the amount by which the configured lifetime exceeds this minimum.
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
