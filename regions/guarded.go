package regions

import (
	"fmt"
	"time"

	"likewise/regions/internal/guard"
	"likewise/storage"
)

// The decisions in this file are what keeps an ambiguous failure from becoming
// a wrong state, and a race in the cache from becoming a wrong count. Where its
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

// supersedes reports whether the shard that came replaces the one there is.
func supersedes(came, have storage.CounterShard) bool { return came.Rev > have.Rev || !guard.Rev }

// outlives reports whether a shard stays although a load did not find it: it
// came while the load ran, whose snapshot may be older than the shard; or the
// load, which may be of a follower, is as of no later than the shard was there.
func outlives(s cachedShard, load *flight, asOf time.Time) bool {
	return guard.Pushes && (s.cameDuring[load.side] == load || !asOf.After(s.seen) || s.Rev >= asOf.UnixMicro())
}

// appeared reports whether a shard that the newest load did not find, and an
// older one did, may have come since. If not, it was removed in between.
func appeared(shard storage.CounterShard, asOf time.Time) bool {
	return shard.Rev >= asOf.UnixMicro() || !guard.Removals
}

// newest reports whether a load is as of later than all before it. Only then does
// it say what state the video is in, and which shards are gone: a follower answers
// late what was true before.
func newest(loaded, have time.Time) bool { return loaded.After(have) || !guard.Newest }
