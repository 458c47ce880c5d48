package regions

import (
	"fmt"

	"likewise/regions/internal/guard"
	"likewise/storage"
)

// The decisions in this file are what keeps an ambiguous failure from becoming
// a wrong state. Where its
// guard is off, each decides as one would write it without thinking, so that the
// tests can show that they notice. No released binary can do that: see internal/guard.

// mayRepeat reports whether a write that may have been applied may be sent to
// another node. Without an idempotency key the first node could apply it later,
// over a newer write of the same user.
func mayRepeat(set storage.Set) bool { return set.IdempotencyKey != "" || !guard.RepeatKey }

// afterUnknown is the answer to a refusal that follows a hop which may have
// applied the write: the refusal says only what the later hop saw. A version
// mismatch, for one, may be due to this very write.
func afterUnknown(refusal error) error {
	if !guard.Doubt {
		return refusal
	}
	return fmt.Errorf("%w: a later hop was refused: %w", storage.ErrOutcomeUnknown, refusal)
}
