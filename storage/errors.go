package storage

import (
	"errors"
	"fmt"
	"time"
)

// ErrOutcomeUnknown means that the write may or may not have been applied. A retry with the
// same idempotency key takes effect only once. A retry without that key may overwrite a
// later write of the same user.
var ErrOutcomeUnknown = errors.New("outcome unknown")

// ErrStaleMap means that a slot's rows are not in the region where this node expects them. Nothing was applied.
var ErrStaleMap = errors.New("stale map: the database does not hold these slots")

// ErrClosing means that the store is shutting down and accepts no new writes. Nothing was applied.
var ErrClosing = errors.New("committer is closing")

// OverloadedError means that admission control rejected the write before any attempt: the
// queue is full, the wait would be too long, or the deadline cannot be met.
// It also refuses a write that repeats a reaction which an incomplete erasure will undo.
type OverloadedError struct {
	// RetryAfter is how long the client should wait before it retries.
	RetryAfter time.Duration
}

func (e *OverloadedError) Error() string {
	return fmt.Sprintf("overloaded: retry after %s", e.RetryAfter)
}

// UnavailableError means that the database could not complete the operation before the
// deadline. Nothing was applied.
type UnavailableError struct {
	RetryAfter time.Duration
	// Cause is for the log, never for a client.
	Cause error
}

func (e *UnavailableError) Error() string { return fmt.Sprintf("database unavailable: %v", e.Cause) }
func (e *UnavailableError) Unwrap() error { return e.Cause }

// VersionMismatchError refuses a conditional write. Nothing was applied.
type VersionMismatchError struct{ Current State }

func (e *VersionMismatchError) Error() string {
	return fmt.Sprintf("version is %d (%s)", e.Current.Version, e.Current.Reaction)
}

// VideoStateError refuses a write to a video that accepts no reactions.
type VideoStateError struct{ State VideoState }

func (e *VideoStateError) Error() string { return fmt.Sprintf("video is in state %d", e.State) }

// VideoDeletedError answers a read of a deleted video.
type VideoDeletedError struct{}

func (*VideoDeletedError) Error() string { return "video is deleted" }

// KeyReusedError refuses an idempotency key that was used with another
// reaction or condition.
type KeyReusedError struct{ Key string }

func (e *KeyReusedError) Error() string { return fmt.Sprintf("idempotency key %q was reused", e.Key) }

// ErrRestored stops the job that removes a deleted video's reactions, because the deletion has been undone.
var ErrRestored = errors.New("the video was restored")

// ErrErased means that a write would bring back a reaction of an erased user. Nothing was applied.
var ErrErased = errors.New("the user was erased")

// ErrInvalidCursor means that a cursor of the change log is damaged, or belongs to another database.
var ErrInvalidCursor = errors.New("invalid cursor")

// CursorExpiredError means that retention has deleted changes that a reader of the change log has not read.
type CursorExpiredError struct {
	// Oldest is the time from which the log still holds every change.
	Oldest time.Time
}

func (e *CursorExpiredError) Error() string {
	return "retention has deleted unread changes; the log is complete from " + e.Oldest.UTC().Format(time.RFC3339Nano)
}

// CursorRewoundError means that a restore or failover has lost changes that a reader of the change log has seen.
type CursorRewoundError struct {
	// AsOf is the time up to which the reader had received every change.
	AsOf time.Time
}

func (e *CursorRewoundError) Error() string {
	return "a restore or failover has lost changes that the reader has seen; the cursor is as of " + e.AsOf.UTC().Format(time.RFC3339Nano)
}

// Limit names a rate limit or quota of one client, in the API and in metrics. The flag
// --limit-<name> sets it.
type Limit string

// The rate limits and quotas that apply to each client.
const (
	LimitReactions     Limit = "reactions"
	LimitBytes         Limit = "bytes"
	LimitNetworkBytes  Limit = "network-bytes"
	LimitErasures      Limit = "erasures"
	LimitCalls         Limit = "calls"
	LimitCacheMisses   Limit = "cache-misses"
	LimitWaitingWrites Limit = "waiting-writes"
	LimitVisitors      Limit = "visitors"
)

// AllLimits lists every rate limit and quota that applies to a client.
func AllLimits() []Limit {
	return []Limit{
		LimitReactions, LimitBytes, LimitNetworkBytes, LimitErasures, LimitCalls, LimitCacheMisses, LimitWaitingWrites, LimitVisitors,
	}
}

// LimitError refuses a client that has exceeded a limit. Nothing was applied.
type LimitError struct {
	Limit      Limit
	RetryAfter time.Duration
}

// Error returns a text that clients may read.
func (e *LimitError) Error() string {
	return fmt.Sprintf("limit '%s' exceeded, nothing was changed: %s", e.Limit, map[Limit]string{
		LimitReactions:     "too many reactions a second; retry later",
		LimitBytes:         "this user has stored too much data; retry later",
		LimitNetworkBytes:  "the visitors of this network have stored too much data; sign in, or retry later",
		LimitErasures:      "too many erasures; retry later",
		LimitCalls:         "too many reads a second; retry later",
		LimitCacheMisses:   "too many ids a second that are not cached; retry later",
		LimitWaitingWrites: "too many writes at once; wait for their replies",
		LimitVisitors:      "too many new visitors from this network; retry later",
	}[e.Limit])
}

// RetryAfter is the time after which a refused caller should retry, if no better estimate exists.
const RetryAfter = 250 * time.Millisecond
