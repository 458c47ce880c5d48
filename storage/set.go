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

	// ImportedTime, if not zero, becomes the row's updated_at. The write is a no-op
	// if the key has a row or a tombstone of that time or later. A new tombstone always gets the
	// current time, because retention deletes tombstones in the order of their times.
	ImportedTime time.Time

	// ReplaceBefore, if not zero, changes the condition of a write with an ImportedTime. The write
	// is a no-op if the key has a row or a tombstone of the time ReplaceBefore or later.
	ReplaceBefore time.Time

	// DryRun makes the write change nothing. Its result has only Previous, Reaction and Changed.
	DryRun bool

	// OverLimit marks the parts that the client's limits forbid the write to store. A write that needs such a part
	// fails with a LimitError. A write of NONE never fails: it succeeds without storing its idempotency key.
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

	// Used marks the parts that the write stored. A repeat of an idempotency key stores nothing.
	Used Usage

	// CommittedAt is the database's clock, read after the commit. A count whose
	// as-of is later includes this write.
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

// MinTombstoneLifetime is the shortest time for which the row of an undone reaction must stay, so that no version is
// given twice. A new row's version and a tombstone's age both count from the start of a transaction. Each of these two
// transactions may then wait for its lock, for less than 5 s.
//
// The database's clock may go back by the amount by which the configured lifetime exceeds this minimum.
const MinTombstoneLifetime = 10 * time.Second

// State is the reaction of one (video, user). Version 0 means that there is
// neither a row nor a tombstone.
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
