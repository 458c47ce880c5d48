package countcache

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

func TestProbeIsRateLimited(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		f.db.setFault(storage.Follower, refuse)
		for _, video := range videoIDs(1000) {
			require.Equal(t, storage.Primary, f.getMany([]storage.VideoID{video}, Freshness{})[0].Counts.Source)
			advance(ms)
		}
		require.Len(t, f.db.queriesOn(storage.Follower), 4, "the first query, and a probe every 300 ms")
	})
}

func TestFollowerAfterIsSetOnlyForDefaultFreshnessThatFollowerMeets(t *testing.T) {
	for lag, isSet := range map[time.Duration]bool{100 * ms: true, 10 * time.Second: false} {
		runInFakeTime(t, lag.String(), lag, func(t *testing.T, f fixture) {
			f.get(Freshness{}) // measures the lag

			var want time.Time
			if isSet {
				want = f.clock.Now().Add(-2 * time.Second)
			}
			require.Equal(t, want, f.FollowerAfter(Freshness{}))
			require.Zero(t, f.FollowerAfter(strict(time.Hour)))
			require.Zero(t, f.FollowerAfter(Freshness{After: time.Unix(1, 0)}))
		})
	}
}

func TestProbeDetectsThatFollowerOrPrimaryHasRecovered(t *testing.T) {
	for name, tc := range map[string]struct {
		lag, laterLag time.Duration
		down          storage.Source // 0: no source is down
		before, after storage.Source
	}{
		"follower was down": {lag: 100 * ms, laterLag: 100 * ms, down: storage.Follower, before: storage.Primary, after: storage.Follower},
		"follower lagged":   {lag: 10 * time.Second, laterLag: 100 * ms, before: storage.Primary, after: storage.Follower},
		"primary was down":  {lag: 10 * time.Second, laterLag: 10 * time.Second, down: storage.Primary, before: storage.Follower, after: storage.Primary},
	} {
		runInFakeTime(t, name, tc.lag, func(t *testing.T, f fixture) {
			f.db.setFault(tc.down, refuse)
			require.Equal(t, tc.before, f.get(Freshness{}).Source)
			f.db.change(func() { f.db.faults[tc.down], f.db.followerLag = nil, tc.laterLag })
			for range 8 {
				advance(350 * ms)
				f.get(Freshness{})
			}
			require.Equal(t, tc.after, f.get(Freshness{}).Source)
		})
	}
}

// R43
func TestReloadUsesLaggingFollowerWhilePrimaryIsDown(t *testing.T) {
	inFakeTime(t, 20*time.Second, func(t *testing.T, f fixture) {
		f.db.setFault(storage.Primary, refuse)
		for range 5 {
			age := f.db.now().Sub(f.get(Freshness{}).AsOf)
			require.GreaterOrEqual(t, age, 20*time.Second)
			require.LessOrEqual(t, age, 21*time.Second)
			advance(time.Second)
		}
	})
}

func TestReloadSwitchesToPrimaryIfFollowerHangs(t *testing.T) {
	inFakeTime(t, 200*ms, func(t *testing.T, f fixture) {
		f.get(Freshness{})
		f.db.setFault(storage.Follower, hang)
		for range 40 {
			advance(150 * ms)
			require.WithinDuration(t, f.db.now(), f.get(Freshness{}).AsOf, f.cfg.MaxAge+maxStaleWait)
		}
		require.WithinDuration(t, f.db.now(), f.get(Freshness{}).AsOf, time.Second)
	})
}

func TestPanicInQueryDoesNotMarkFollowerDown(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		f.db.setFault(storage.Follower, func(context.Context) error { panic("impossible row") })
		require.Equal(t, storage.Primary, f.get(Freshness{}).Source)
		require.False(t, f.follower.down.Load())
	})
}

func TestAgeOfCountsIncludesFollowerLag(t *testing.T) {
	inFakeTime(t, 1500*ms, func(t *testing.T, f fixture) {
		f.db.setLatency(storage.Follower, 100*ms)
		f.get(Freshness{})
		require.Zero(t, f.Cost(strict(1600*ms), "v"))
		require.Equal(t, 1, f.Cost(strict(1599*ms), "v"))
	})
}

func TestGetUsesPrimaryWhileDatabaseTimeIsUnknown(t *testing.T) {
	inFakeTime(t, time.Hour, func(t *testing.T, f fixture) {
		f.clock = &storage.Clock{}
		require.Equal(t, storage.Primary, f.get(Freshness{}).Source)
	})
}

// The cache must accept a new read from the primary as fresh, without a wait or a second query. That must hold even
// if the read's as-of time looks old by the node's estimate of the database's clock. The as-of time looks old after
// the database's clock was set back, and always on CockroachDB.
func TestClockEstimateAheadOfPrimaryDelaysNoRead(t *testing.T) {
	for name, skew := range map[string]func(*fakeStore){
		"clock set back by 10 s":   func(db *fakeStore) { db.clockOffset -= 10 * time.Second },
		"clock set back by 10 min": func(db *fakeStore) { db.clockOffset -= 10 * time.Minute },
		"clock offset of 800 ms":   func(db *fakeStore) { db.uncertainty = 800 * ms },
	} {
		runInFakeTime(t, name, 5*time.Second, func(t *testing.T, f fixture) {
			oldToken := f.db.now()
			f.db.change(func() { skew(f.db) })
			f.learnHealth()
			likes := int64(0)
			requireOneQuery := func(freshness func(committedAt time.Time) Freshness) {
				t.Helper()
				write := f.db.like("v")
				likes++
				requireDuration(t, 0, func() { require.Equal(t, likes, f.get(freshness(write.CommittedAt)).Likes) })
				require.Len(t, f.db.queriesOn(storage.Primary), int(likes))
			}
			requireOneQuery(func(time.Time) Freshness { return Freshness{} })
			require.Zero(t, f.Cost(Freshness{}, "v"))
			requireOneQuery(func(time.Time) Freshness { return strict(0) })
			requireOneQuery(func(at time.Time) Freshness { return Freshness{After: at} })
			requireOneQuery(func(time.Time) Freshness { return Freshness{After: oldToken} })
		})
	}
}

func TestClockSetBackDoesNotFreezeCachedCounts(t *testing.T) {
	for name, tc := range map[string]struct {
		back     time.Duration
		keepAsOf bool
	}{
		"within the skew of servers": {time.Second, true},
		"far":                        {10 * time.Minute, false},
	} {
		runInFakeTime(t, name, noFollower, func(t *testing.T, f fixture) {
			wantAsOf := f.cacheOneOfTwoLikes().AsOf
			f.db.change(func() { f.db.clockOffset -= tc.back })
			f.db.like("v") // creates a shard whose rev is before the cached as-of
			if !tc.keepAsOf {
				wantAsOf = f.db.now()
			}
			require.Equal(t, Counts{Likes: 3, AsOf: wantAsOf, Source: storage.Primary}, f.get(strict(0)))
		})
	}
}
