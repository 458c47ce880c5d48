package countcache

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// R42, R43: the package comment lists four steps by which a read chooses between the cache, the follower and the
// primary. The number in a case's name is the step that answers the read. Each read has a deadline of 5 s, and
// asks for a video whose only like is 10 s old.
func TestGetChoosesSource(t *testing.T) {
	const (
		second   = time.Second
		follower = storage.Follower
		primary  = storage.Primary
	)
	for name, tc := range map[string]struct {
		lag                         time.Duration
		followerFault, primaryFault fault
		healthKnown                 bool          // the cache has already seen the lag and the faults
		cachedFor                   time.Duration // if not 0, the video was loaded this long ago, before the faults
		freshness                   Freshness
		tokenAge                    time.Duration // if not 0, the call has a token of this age

		answer         answer
		source         storage.Source
		wait           time.Duration
		primaryQueries int
	}{
		"1: default":       {lag: 300 * ms, cachedFor: 100 * ms, answer: answerHit, source: follower},
		"1: strict":        {lag: 300 * ms, cachedFor: 100 * ms, freshness: strict(400 * ms), answer: answerHit, source: follower},
		"1: token":         {lag: 300 * ms, cachedFor: 100 * ms, tokenAge: second, answer: answerHit, source: follower},
		"2: cache too old": {lag: 300 * ms, cachedFor: 1800 * ms, answer: answerMiss, source: follower},
		"2: strict":        {lag: 300 * ms, healthKnown: true, freshness: strict(300 * ms), answer: answerMiss, source: follower},
		"2: token":         {lag: 300 * ms, healthKnown: true, tokenAge: 301 * ms, answer: answerMiss, source: follower},
		"2: primary down":  {lag: 300 * ms, primaryFault: hang, healthKnown: true, cachedFor: 3 * second, answer: answerMiss, source: follower},

		"3: lag above MaxAge":       {lag: 3 * second, healthKnown: true, answer: answerMiss, source: primary, primaryQueries: 1},
		"3: lag above MaxStaleness": {lag: 300 * ms, healthKnown: true, freshness: strict(299 * ms), answer: answerMiss, source: primary, primaryQueries: 1},
		"3: token within the lag":   {lag: 300 * ms, healthKnown: true, tokenAge: 299 * ms, answer: answerMiss, source: primary, primaryQueries: 1},
		"3: token from the future":  {lag: 300 * ms, tokenAge: math.MinInt64 + 1, answer: answerMiss, source: primary, primaryQueries: 1},
		"3: unexpected lag":         {lag: 3 * second, answer: answerMiss, source: primary, primaryQueries: 1},
		"3: follower fails":         {followerFault: refuse, answer: answerMiss, source: primary, primaryQueries: 1},
		"3: follower hangs":         {followerFault: hang, answer: answerMiss, source: primary, wait: second, primaryQueries: 1},
		"3: follower down":          {followerFault: hang, healthKnown: true, answer: answerMiss, source: primary, primaryQueries: 1},

		"4: cache, both fail":               {followerFault: refuse, primaryFault: refuse, cachedFor: 59 * second, answer: answerStale, source: follower, primaryQueries: 1},
		"4: cache, both hang":               {followerFault: hang, primaryFault: hang, cachedFor: 3 * second, answer: answerStale, source: follower, wait: maxStaleWait, primaryQueries: 1},
		"4: cache, both down":               {followerFault: hang, primaryFault: hang, cachedFor: 3 * second, healthKnown: true, answer: answerStale, source: follower},
		"4: follower, primary hangs":        {lag: 5 * second, primaryFault: hang, answer: answerStale, source: follower, wait: maxStaleWait, primaryQueries: 1},
		"4: follower, primary down":         {lag: 5 * second, primaryFault: hang, healthKnown: true, answer: answerStale, source: follower},
		"4: error, cache above MaxStale":    {followerFault: refuse, primaryFault: refuse, cachedFor: 61 * second, answer: answerError, primaryQueries: 1},
		"4: error, follower above MaxStale": {lag: 61 * second, primaryFault: refuse, healthKnown: true, answer: answerError, primaryQueries: 1},
		"4: error, strict":                  {lag: 1500 * ms, primaryFault: refuse, cachedFor: 100 * ms, freshness: strict(second), answer: answerError, primaryQueries: 1},
		"4: error, token":                   {lag: 1500 * ms, primaryFault: refuse, cachedFor: 100 * ms, tokenAge: second, answer: answerError, primaryQueries: 1},
	} {
		runInFakeTime(t, name, tc.lag, func(t *testing.T, f fixture) {
			f.db.like("v")
			advance(10 * second)
			if tc.cachedFor > 0 {
				f.get(Freshness{})
				advance(tc.cachedFor)
			}
			f.db.setFault(follower, tc.followerFault)
			f.db.setFault(primary, tc.primaryFault)
			if tc.healthKnown {
				f.learnHealth()
			}
			if tc.tokenAge != 0 {
				tc.freshness.After = f.db.now().Add(-tc.tokenAge)
			}
			reads := f.metrics.reads.WithLabelValues(string(tc.answer), tc.source.String(), tc.freshness.label())
			readsBefore := testutil.ToFloat64(reads)
			ctx, cancel := context.WithTimeout(t.Context(), 5*second)
			defer cancel()

			requireDuration(t, tc.wait, func() {
				counts, err := f.Get(ctx, "v", tc.freshness)
				if tc.answer == answerError {
					requireErrorType[*StaleError](t, err)
					return
				}
				require.NoError(t, err)
				require.Equal(t, tc.source, counts.Source)
				require.EqualValues(t, 1, counts.Likes)
			})
			require.Len(t, f.db.queriesOn(primary), tc.primaryQueries)
			require.InDelta(t, readsBefore+1, testutil.ToFloat64(reads), 0)
		})
	}
}

// R42
func TestGetManyQueriesEachSourceOnce(t *testing.T) {
	inFakeTime(t, time.Second, func(t *testing.T, f fixture) {
		f.getMany(videoIDs(100), strict(0))
		require.Equal(t, []int{100}, f.db.queriesOn(storage.Follower))
		require.Equal(t, []int{100}, f.db.queriesOn(storage.Primary))

		advance(time.Second)
		f.getMany(videoIDs(100), strict(0))
		require.Equal(t, []int{100, 1}, f.db.queriesOn(storage.Follower), "the lag is known, so the follower gets only a probe")
		require.Equal(t, []int{100, 100}, f.db.queriesOn(storage.Primary))
	})
}

func TestGetFallsBackBeforeShortDeadlineIfQueryHangs(t *testing.T) {
	get := func(t *testing.T, f fixture, wait time.Duration) (counts Counts) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 300*ms)
		defer cancel()
		requireDuration(t, wait, func() {
			var err error
			counts, err = f.Get(ctx, "v", Freshness{})
			require.NoError(t, err)
		})
		return counts
	}
	runInFakeTime(t, "returns stale counts before the deadline", noFollower, func(t *testing.T, f fixture) {
		cached := f.cacheOneOfTwoLikes()
		advance(5 * time.Second)
		f.db.setFault(storage.Primary, hang)
		require.Equal(t, cached, get(t, f, 240*ms))
	})
	runInFakeTime(t, "leaves half of the time for the primary", 0, func(t *testing.T, f fixture) {
		f.db.setFault(storage.Follower, hang)
		require.Equal(t, storage.Primary, get(t, f, 150*ms).Source)
	})
}

// A call to the cache can find that a database read (a load) of its video is already running. That load may have
// taken its snapshot before a write that the call must see. So the call must start another load.
func TestGetRepeatsLoadThatStartedBeforeCall(t *testing.T) {
	for name, freshness := range map[string]func(storage.Result) Freshness{
		"strict": func(storage.Result) Freshness { return strict(0) },
		"token":  func(write storage.Result) Freshness { return Freshness{After: write.CommittedAt} },
	} {
		runInFakeTime(t, name, time.Hour, func(t *testing.T, f fixture) {
			f.learnHealth()
			f.db.setLatency(storage.Primary, 100*ms)
			go f.GetMany(t.Context(), videoIDs(10), Freshness{})
			advance(50 * ms)
			results := f.getMany(videoIDs(10), freshness(f.db.like("v3")))
			require.EqualValues(t, 1, results[3].Counts.Likes)
			require.Equal(t, []int{10, 10}, f.db.queriesOn(storage.Primary))
		})
	}
}

func TestGetSwitchesToPrimaryIfRunningFollowerQueryReturnsStaleCounts(t *testing.T) {
	inFakeTime(t, 10*time.Second, func(t *testing.T, f fixture) {
		f.db.setLatency(storage.Follower, 100*ms)
		f.Prefetch("v")
		advance(ms)
		require.Equal(t, storage.Primary, f.get(strict(time.Second)).Source)
		require.Len(t, f.db.queriesOn(storage.Follower), 1)
	})
}

// An isolated region cannot reach the primary, and its follower replays nothing new.
func TestGetInIsolatedRegionServesStaleCountsUpToMaxStale(t *testing.T) {
	inFakeTime(t, 200*ms, func(t *testing.T, f fixture) {
		f.db.like("v")
		advance(time.Second)
		f.get(Freshness{})
		cut, lastReplayed := time.Now(), f.db.now().Add(-200*ms)
		f.db.change(func() { f.db.replayPaused, f.db.faults[storage.Primary] = cut, hang })

		for videos := videoIDs(200); time.Since(cut) < 59*time.Second; advance(500 * ms) {
			start := time.Now()
			require.Equal(t, Counts{Likes: 1, AsOf: lastReplayed, Source: storage.Follower}, f.get(Freshness{}))
			require.LessOrEqual(t, time.Since(start), maxStaleWait)
			if start.Sub(cut) > 5*time.Second { // by now the cache knows that the primary is down
				f.getMany(videos[:1], Freshness{})
				videos = videos[1:]
				require.Zero(t, time.Since(start), "neither a cached nor an uncached video waits")
			}
		}
		advance(time.Second)
		requireErrorType[*StaleError](t, f.getErr(Freshness{}))

		f.db.change(func() { f.db.replayPaused, f.db.faults[storage.Primary] = time.Time{}, nil })
		require.WithinDuration(t, f.db.now(), f.get(Freshness{}).AsOf, f.cfg.MaxAge)
	})
}

// R32
func TestGetWithMaxStalenessOrTokenWaitsForAsyncCounting(t *testing.T) {
	for name, freshness := range map[string]func(committedAt time.Time) Freshness{
		"strict":                func(time.Time) Freshness { return strict(0) },
		"token":                 func(at time.Time) Freshness { return Freshness{After: at} },
		"token from the future": func(at time.Time) Freshness { return Freshness{After: at.Add(time.Hour)} },
	} {
		runInFakeTime(t, name, noFollower, func(t *testing.T, f fixture) {
			f.db.change(func() { f.db.projectionLag = 700 * ms })
			require.EqualValues(t, 1, f.get(freshness(f.db.like("v").CommittedAt)).Likes)
			committedAt := f.db.like("v").CommittedAt
			counts := f.getMany([]storage.VideoID{"other", "v"}, freshness(committedAt))[1].Counts
			require.EqualValues(t, 2, counts.Likes)
			require.Greater(t, counts.AsOf, committedAt)
		})
	}
}

// R32
func TestGetWithMaxStalenessOrTokenFailsIfAsyncCountingIsFarBehind(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.db.change(func() { f.db.projectionLag = time.Hour })
		write := f.db.like("v")
		for range 10 {
			require.Equal(t, f.db.now().Add(-time.Hour), f.get(Freshness{}).AsOf, "other reads get the true as-of")
		}
		require.Len(t, f.db.queriesOn(storage.Follower), 1, "the cache still serves other reads")
		requireDuration(t, 0, func() {
			require.ErrorIs(t, f.getErr(strict(time.Minute)), ErrProjectionLag)
			require.ErrorIs(t, f.getErr(Freshness{After: write.CommittedAt}), ErrProjectionLag)
		})
	})
}

func TestGetStopsWaitingForAsyncCountingBeforeDeadline(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.db.change(func() { f.db.projectionLag = 2 * time.Second })
		ctx, cancel := context.WithTimeout(t.Context(), 550*ms)
		defer cancel()
		requireDuration(t, 440*ms, func() {
			_, err := f.Get(ctx, "v", strict(0))
			require.ErrorIs(t, err, ErrProjectionLag)
		})
	})
}

func TestGetIncludesAsyncCountingLagInAgeOfCachedCounts(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.db.change(func() { f.db.projectionLag = time.Second })
		f.get(Freshness{})
		advance(1100 * ms)
		require.Equal(t, f.db.now().Add(-time.Second), f.get(Freshness{}).AsOf)
	})
}

// After the database's clock is set back, the cache can mistake a new snapshot for an old one, and skip the
// snapshot's new counter shards. A read that allows no staleness must then query the primary again.
func TestGetQueriesPrimaryAgainIfClockSetBackMakesSnapshotLookOld(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.db.setLatency(storage.Primary, 100*ms)
		f.Prefetch("v")
		advance(10 * ms)
		f.follower.lag.Store(int64(time.Hour)) // the call must start its own load
		f.db.change(func() { f.db.clockOffset -= time.Second })
		f.db.like("v")
		require.EqualValues(t, 1, f.get(strict(0)).Likes)
	})
}

func TestGetQueriesFollowerAgainIfEarlierQueryIsTooOld(t *testing.T) {
	inFakeTime(t, 10*ms, func(t *testing.T, f fixture) {
		f.learnHealth()
		f.db.setLatency(storage.Follower, 100*ms)
		f.Prefetch("v")
		advance(80 * ms)
		require.Equal(t, storage.Follower, f.get(strict(50*ms)).Source)
		require.Len(t, f.db.queriesOn(storage.Follower), 2)
		require.Empty(t, f.db.queriesOn(storage.Primary))
	})
}
