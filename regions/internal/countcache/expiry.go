package countcache

import (
	"math/rand/v2"
	"time"

	"likewise/storage"
)

const (
	// An entry expires a random time between minLifetime and maxLifetime after its last load or poll began. So reads
	// show a write within a second, even without polls. The videos of one query get the same lifetime, so that they
	// can share their next query too.
	minLifetime = 600 * time.Millisecond
	maxLifetime = 900 * time.Millisecond
	// followedLifetimes times an entry's lifetime is how long the entry follows the change log after a load: 8 to 12 minutes.
	// The next load shows a correction by SQL, which is not in the log.
	followedLifetimes = 800
)

// validity says how long the result of a query can be served.
type validity struct {
	freshAt  time.Time // the result includes every write acknowledged before freshAt
	lifetime time.Duration
	epoch    int64 // the result may follow the polls of this epoch; 0 means none
}

func randomLifetime() time.Duration {
	return minLifetime + rand.N(maxLifetime-minLifetime) //nolint:gosec // jitter
}

// startFollowingLocked decides whether the entry follows the change log after it has merged its newest snapshot.
func (e *entry) startFollowingLocked(valid validity) {
	e.epoch = 0
	if valid.freshAt.After(e.stoppedAt) {
		e.epoch = valid.epoch
		e.followUntil = valid.freshAt.Add(followedLifetimes * valid.lifetime)
	}
}

// follow gives the entry the times of a poll, if the entry has all changes up to that poll. The entry keeps these
// times, so its as-of does not go back when it stops following.
func (e *entry) follow(poll *finishedPoll) {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.epoch != poll.epoch || poll.freshAt.After(e.followUntil) {
		return
	}

	v := &e.current
	v.expiresAt = storage.Later(v.expiresAt, poll.renewedAt.Add(e.lifetime))

	// If the database's clock was set back, a later poll has an earlier snapshotTime. The entry then keeps its
	// times until the next load.
	if poll.freshAt.After(v.freshAt) && poll.snapshotTime.After(v.snapshotTime) {
		v.AsOf = storage.Later(v.AsOf, poll.AsOf)
		v.Source = poll.Source
		v.snapshotTime = poll.snapshotTime
		v.freshAt = poll.freshAt
	}
}

// stopFollowing expires an entry that lacks a change which no poll will push. The entry keeps its counts and its
// as-of, in case the next load fails.
func (e *entry) stopFollowing() {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.epoch = 0
	e.edits.Add(1)
	e.stoppedAt = time.Now()
	e.current.expiresAt = time.Time{}
}

// claimReload reports whether the entry has expired, and if so, postpones the expiry. So only one of many concurrent
// calls waits for the load.
func (e *entry) claimReload(now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	if !e.current.expired(now) {
		return false
	}

	e.current.expiresAt = now.Add(e.lifetime)
	return true
}
