package countcache

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	_ "likewise/e2e/harness/fixedseed"
	"likewise/storage"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const ms = time.Millisecond

// guarded is true in normal test runs. TestWithoutGuards sets it to false while a safety check (see package
// guard) is switched off.
var guarded = true

// requireGuard asserts that the parameter holds is true. While TestWithoutGuards has switched a safety check
// off, it asserts the opposite, which proves that the check is needed. The parameter promise describes the
// condition.
func requireGuard(t *testing.T, holds bool, promise string) {
	t.Helper()
	require.Equal(t, guarded, holds, promise)
}

// fixture is a Cache with the default Config on a fakeStore. Most of its methods use the video "v".
type fixture struct {
	*Cache
	t  *testing.T
	db *fakeStore
}

// inFakeTime runs a test with a new cache, in the fake time of testing/synctest. The cache starts with a correct
// estimate of the database's time, as it does on a running node.
func inFakeTime(t *testing.T, followerLag time.Duration, test func(*testing.T, fixture)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := newFakeStore(followerLag)
		db.clock.Observe(db.now())
		cache, err := New(Config{}, db, db.clock, nil)
		require.NoError(t, err)
		defer cache.Close()
		test(t, fixture{Cache: cache, t: t, db: db})
	})
}

// runInFakeTime starts a subtest with the given name, and calls [inFakeTime] in that subtest.
func runInFakeTime(t *testing.T, name string, followerLag time.Duration, test func(*testing.T, fixture)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { inFakeTime(t, followerLag, test) })
}

// advance advances the fake time, and waits until all background work is blocked. Only one goroutine at a time
// may call advance, because it calls synctest.Wait.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func strict(maxStaleness time.Duration) Freshness {
	return Freshness{Strict: true, MaxStaleness: maxStaleness}
}

func videoIDs(n int) []storage.VideoID {
	videos := make([]storage.VideoID, n)
	for i := range videos {
		videos[i] = storage.VideoID(fmt.Sprint("v", i))
	}
	return videos
}

// get returns the counts of the video "v", and fails the test on an error.
func (f fixture) get(freshness Freshness) Counts {
	f.t.Helper()
	counts, err := f.Get(f.t.Context(), "v", freshness)
	require.NoError(f.t, err)
	return counts
}

// getErr returns the error of a read of "v".
func (f fixture) getErr(freshness Freshness) error {
	_, err := f.Get(f.t.Context(), "v", freshness)
	return err
}

// getMany reads videos. Each read must succeed.
func (f fixture) getMany(videos []storage.VideoID, freshness Freshness) []Result {
	f.t.Helper()
	results := f.GetMany(f.t.Context(), videos, freshness)
	require.Len(f.t, results, len(videos))
	for _, result := range results {
		require.NoError(f.t, result.Err)
	}
	return results
}

// cacheOneOfTwoLikes caches "v" with one like, and then commits a second like that the cache does not see.
func (f fixture) cacheOneOfTwoLikes() Counts {
	f.t.Helper()
	f.db.like("v")
	counts := f.get(Freshness{})
	require.EqualValues(f.t, 1, counts.Likes)
	f.db.like("v")
	return counts
}

// learnHealth queries both sources, so that the cache knows the follower lag and which source is down.
// Then it resets the store's list of queries.
func (f fixture) learnHealth() {
	for _, s := range []*source{f.follower, f.primary} {
		<-f.load(s, f.entry("health"))[0].done
	}
	f.db.change(func() { f.db.queries = bySource[[]int]{} })
}

// requireDuration asserts how much fake time a call takes.
func requireDuration(t *testing.T, want time.Duration, call func()) {
	t.Helper()
	start := time.Now()
	call()
	require.Equal(t, want, time.Since(start))
}

func requireErrorType[E error](t *testing.T, err error) {
	t.Helper()
	var want E
	require.ErrorAs(t, err, &want)
}
