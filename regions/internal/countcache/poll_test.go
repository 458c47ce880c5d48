package countcache

import (
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// startPolls runs the cache until the test ends. It returns 10 ms after the first poll, with "v" cached.
func (f fixture) startPolls() {
	var polls sync.WaitGroup
	polls.Go(func() { f.Run(f.t.Context()) })
	f.t.Cleanup(polls.Wait)

	advance(10 * ms)
	f.get(Freshness{})
}

// readFor reads "v" after each poll. It returns the last counts, and the number of loads from the follower.
func (f fixture) readFor(d time.Duration) (counts Counts, loads int) {
	before := len(f.db.queriesOn(storage.Follower))
	for range d / pollInterval {
		advance(pollInterval)
		counts = f.get(Freshness{})
	}
	return counts, len(f.db.queriesOn(storage.Follower)) - before
}

// R33
func TestPollsReplaceLoadsForAboutTenMinutes(t *testing.T) {
	for _, lag := range []time.Duration{noFollower, 100 * ms} {
		runInFakeTime(t, lag.String(), lag, func(t *testing.T, f fixture) {
			f.startPolls()
			write := f.db.like("v")
			f.db.commit("other", commit{state: storage.VideoDeleted})

			<-f.Polled()
			require.Zero(t, f.Cost(Freshness{After: write.CommittedAt}, "v"))
			require.EqualValues(t, 1, f.get(Freshness{}).Likes)

			_, loads := f.readFor(8 * time.Minute)
			require.Zero(t, loads)
			_, loads = f.readFor(5 * time.Minute)
			require.Equal(t, 1, loads)
		})
	}
}

// In each case, no poll pushes a like into the entry of "v".
func TestPollDoesNotRaiseAsOfOfEntryThatMissedChange(t *testing.T) {
	for name, miss := range map[string]func(fixture){
		"lagging load": func(f fixture) {
			f.evictAndLag()
			f.get(Freshness{})
		},
		"lagging poll": func(f fixture) {
			f.evictAndLag()
			advance(pollInterval)
			f.get(Freshness{})
		},
		"gap": func(f fixture) {
			f.db.setOtherChanges(maxPollChanges)
			advance(pollInterval)
		},
		"eviction": func(f fixture) {
			evicted := f.entry("v")
			f.evictAndLag()
			f.load(f.follower, evicted)
		},
	} {
		runInFakeTime(t, name, 0, func(t *testing.T, f fixture) {
			f.startPolls()
			write := f.db.like("v")
			miss(f)
			f.db.change(func() { f.db.followerLag = 0 })

			counts := f.get(Freshness{})
			require.Zero(t, counts.Likes)
			require.Less(t, counts.AsOf, write.CommittedAt)

			advance(maxLifetime)
			require.EqualValues(t, 1, f.get(Freshness{}).Likes)
		})
	}
}

// evictAndLag evicts "v" before the next poll. After that poll, a standby with more lag answers the queries.
func (f fixture) evictAndLag() {
	f.entries.Invalidate("v")
	advance(pollInterval)
	f.db.change(func() { f.db.followerLag = time.Second })
}

// R8, R43
func TestPollReportsDeletionDuringLoad(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.startPolls()
		f.db.setLatency(storage.Primary, 300*ms)
		f.load(f.primary, f.entry("v"))
		f.db.setLatency(storage.Primary, 0)
		deletedAt := f.db.commit("v", commit{state: storage.VideoDeleted})
		advance(time.Second)

		f.db.setFault(storage.Primary, refuse)
		require.Less(t, f.get(Freshness{}).AsOf, deletedAt)

		f.db.setFault(storage.Primary, nil)
		advance(maxLifetime)
		requireErrorType[*storage.VideoDeletedError](t, f.getErr(Freshness{}))
	})
}

func TestPolledKeepsItsRateWhileFollowerHangs(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		f.startPolls()
		f.db.setFault(storage.Follower, hang)
		advance(pollInterval)

		for range 10 {
			started := time.Now()
			<-f.Polled()
			require.LessOrEqual(t, time.Since(started), pollInterval)
		}
	})
}

func TestPollsStopWithoutReadsAndCatchUp(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		f.startPolls()
		advance(idleAfter)
		f.afterWrite(f.db.like("v"))
		f.db.like("v")

		advance(maxLifetime)
		require.Equal(t, 1, f.Cost(Freshness{}, "v"), "a write starts no poll, so the entry has expired")

		counts, loads := f.readFor(pollInterval)
		require.EqualValues(t, 2, counts.Likes)
		require.Zero(t, loads)
	})
}

func TestPollsFallBackToExpiryAndRecover(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		const mostChanges = maxChangeRate / 4 // in one poll
		f.startPolls()

		for i, step := range []struct {
			changes   int64
			lag       time.Duration
			fault     fault
			following bool
		}{
			{changes: mostChanges * 0.8, following: true},
			{changes: mostChanges * 1.2},
			{changes: mostChanges * 0.8},
			{changes: mostChanges * 0.4, following: true},
			{lag: 3 * time.Second},
			{following: true},
			{fault: hang},
			{following: true},
		} {
			f.db.setOtherChanges(step.changes)
			f.db.setFault(storage.Follower, step.fault)
			f.db.change(func() { f.db.followerLag = step.lag })
			f.readFor(10 * time.Second)

			f.db.like("v")
			counts, _ := f.readFor(time.Second)
			require.EqualValues(t, i+1, counts.Likes)

			_, loads := f.readFor(3 * time.Second)
			require.Equal(t, step.following, loads == 0, i)
			require.Equal(t, step.following, testutil.ToFloat64(f.metrics.following) == 1, i)
		}
	})
}

func TestPollsContinueAfterClockIsSetBackOrDatabaseIsRestored(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.startPolls()
		for _, event := range []func(){func() { f.db.clockOffset -= time.Hour }, func() { f.db.identity = "new" }} {
			f.db.change(event)
			f.readFor(3 * time.Second)

			counts, loads := f.readFor(3 * time.Second)
			require.WithinDuration(t, f.db.now(), counts.AsOf, pollInterval)
			require.Zero(t, loads)
		}
	})
}
