package storage

// Cause says why a reaction changed. The change log stores these numbers, and NULL for CauseUser.
type Cause int16

// The causes of a change.
const (
	CauseUser    Cause = 0
	CauseImport  Cause = 1
	CauseErasure Cause = 2 // the erasure of a user
	CauseCleanup Cause = 3 // the clean-up of a deleted video
	CauseAdmin   Cause = 4
)
