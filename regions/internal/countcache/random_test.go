package countcache

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// One writer and many readers use one video for a minute, while both sources fail, hang and lag at random.
// In most runs the cache polls the change log, which has gaps.
func TestCountAsOfUnderFaults(t *testing.T) {
	for seed := range uint64(30) {
		runInFakeTime(t, fmt.Sprint("seed ", seed), 200*ms, func(t *testing.T, f fixture) {
			run := &randomRun{fixture: f, uncertainty: time.Duration(seed%3) * 300 * ms, successes: map[string]int{}}
			f.db.change(func() { f.db.heartbeat, f.db.uncertainty = 100*ms, run.uncertainty })
			rng := rand.New(rand.NewPCG(seed, 1))
			if seed%5 > 0 {
				f.startPolls()
			}
			run.write(rng)
			for start := time.Now(); time.Since(start) < time.Minute; advance(randomDuration(rng, 120*ms)) {
				run.step(rng)
			}
			run.readers.Wait()
			require.Len(t, run.successes, 3, "each kind of Freshness succeeds at least once")
		})
	}
}

type randomRun struct {
	fixture
	uncertainty time.Duration
	readers     sync.WaitGroup

	mu         sync.Mutex     // guards the following fields
	acked      []time.Time    // the commit times of the likes, in order
	latestAsOf time.Time      // of the reads that have returned
	successes  map[string]int // by Freshness.label
}

func randomDuration(rng *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(limit))).Truncate(time.Microsecond)
}

func pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

func (r *randomRun) step(rng *rand.Rand) {
	r.clock.Observe(r.db.now()) // as the store's heartbeat does
	server := pick(rng, storage.Follower, storage.Primary)
	switch rng.IntN(14) {
	case 0, 1:
		r.db.setFault(server, pick[fault](rng, nil, nil, nil, refuse, hang))
	case 2:
		r.db.setLatency(server, randomDuration(rng, 300*ms))
	case 3:
		r.db.change(func() { r.db.followerLag = pick(rng, 0, 200*ms, 700*ms, 3*time.Second, 90*time.Second) })
	case 4, 5, 6:
		r.write(rng)
	case 7:
		r.db.setOtherChanges(pick[int64](rng, 0, 0, 0, 0, 0, maxPollChanges))
	default:
		freshness := pick(rng, Freshness{}, strict(pick(rng, 0, randomDuration(rng, 4*time.Second))), Freshness{After: r.acked[len(r.acked)-1]})
		r.readers.Go(func() { r.read(freshness) })
	}
}

func (r *randomRun) write(rng *rand.Rand) {
	write := r.db.like("v")
	r.mu.Lock()
	r.acked = append(r.acked, write.CommittedAt)
	r.mu.Unlock()
	if rng.IntN(4) == 0 {
		r.ApplyWrite("v", write)
	}
}

// read reads the counts once, and checks that the call returns within 8 s. If the call succeeds, the counts must
// include every like from before their as-of time, and must be as fresh as the parameter freshness demands.
func (r *randomRun) read(freshness Freshness) {
	r.mu.Lock()
	arrived, earlierAsOf := r.db.now(), r.latestAsOf
	r.mu.Unlock()
	counts, err := r.Get(r.t.Context(), "v", freshness)
	assert.LessOrEqual(r.t, r.db.now().Sub(arrived), 8*time.Second)
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.successes[freshness.label()]++
	r.latestAsOf = storage.Later(r.latestAsOf, counts.AsOf)
	maxStaleness := r.cfg.MaxStale
	if freshness.Strict {
		maxStaleness = freshness.MaxStaleness
	}
	assert.GreaterOrEqual(r.t, counts.Likes, r.likesBefore(counts.AsOf), "a like from before the as-of is missing")
	assert.GreaterOrEqual(r.t, counts.Likes, r.likesBefore(arrived.Add(-maxStaleness)), "a like older than the maximum staleness is missing")
	assert.GreaterOrEqual(r.t, counts.Likes, r.likesBefore(freshness.After.Add(1)), "the token's like is missing")
	assert.LessOrEqual(r.t, arrived.Sub(counts.AsOf), maxStaleness+r.uncertainty, "the as-of is too old")
	assert.False(r.t, counts.AsOf.Before(earlierAsOf), "the as-of decreased")
}

func (r *randomRun) likesBefore(t time.Time) int64 {
	n, _ := slices.BinarySearchFunc(r.acked, t, time.Time.Compare)
	return int64(n)
}
