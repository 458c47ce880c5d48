package storage

import (
	"fmt"
	"time"
)

// VideoState says whether a video accepts reactions. The database stores the numbers, so they
// must not change.
type VideoState int16

// The states of a video. A video without a row is active.
const (
	VideoActive   VideoState = 1
	VideoDisabled VideoState = 2
	VideoDeleted  VideoState = 3
)

// VideoRecord is the stored state of a video. Only a video whose state has changed has a record.
type VideoRecord struct {
	Video     VideoID
	State     VideoState
	UpdatedAt time.Time // when the state last changed
}

// VideoChange is the result of SetVideoState.
type VideoChange struct {
	Previous VideoState
	State    VideoState
	Changed  bool
	// Generation increases by one with every change of the video's state. It is 0 if the state
	// has never changed.
	Generation int64
	// CommittedAt is the database's clock, read after the commit. Counts whose AsOf is later reflect the video's new
	// state.
	CommittedAt time.Time
}

// UnsettledError means that a video's new state, such as disabled, may or may not have been
// stored, or that in-flight writes may still use the old state. A retry is safe.
type UnsettledError struct{ Cause error }

func (e *UnsettledError) Error() string { return fmt.Sprintf("video state is unsettled: %v", e.Cause) }

func (e *UnsettledError) Unwrap() error { return e.Cause }
