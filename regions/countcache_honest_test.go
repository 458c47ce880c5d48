package regions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// weather is what may be wrong with one side of the database.
type weather struct {
	fails atomic.Pointer[func(context.Context) error]
}

func (w *weather) check(ctx context.Context) error {
	if fails := w.fails.Load(); fails != nil {
		return (*fails)(ctx)
	}
	return nil
}

func (w *weather) change(rng *rand.Rand) {
	some := []func(context.Context) error{nil, nil, nil, down, hanging}
	if next := some[rng.IntN(len(some))]; next != nil {
		w.fails.Store(&next)
	} else {
		w.fails.Store(nil)
	}
}

// season is a database, a standby and a cache in changing weather, with one
// writer and many readers of one video.
type season struct {
	cacheBundle
	follower, writer weather

	mu    sync.Mutex
	acked []time.Time // guarded by mu; of likes, in order

	answers, refusals [3]atomic.Int64 // by the kind of bound
}

func (s *season) write(rng *rand.Rand) {
	result := s.like(storage.UserID(fmt.Sprint("u", rng.Uint64())))
	s.mu.Lock()
	s.acked = append(s.acked, result.CommittedAt)
	s.mu.Unlock()
	if rng.IntN(4) == 0 {
		s.learn("v", result)
	}
}

// ackedBefore is how many likes were acknowledged before a time.
func (s *season) ackedBefore(at time.Time) (n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, acked := range s.acked {
		if acked.Before(at) {
			n++
		}
	}
	return n
}

func (s *season) last() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acked[len(s.acked)-1]
}

// read asks once, and checks what it is told.
func (s *season) read(t *testing.T, rng *rand.Rand) {
	arrived, b, kind := time.Now(), s.defaultBound(), rng.IntN(3)
	switch kind {
	case 1:
		b = within(time.Duration(rng.Int64N(int64(4 * time.Second))))
	case 2:
		b.after = s.last()
	}
	got, err := s.get(t.Context(), "v", b)
	if took := time.Since(arrived); took > 8*time.Second {
		t.Errorf("a caller waited for %s", took)
	}
	if err != nil {
		s.refusals[kind].Add(1)
		return
	}
	s.answers[kind].Add(1)
	if missing := s.ackedBefore(got.snapshotTime) - got.likes; missing > 0 {
		t.Errorf("as of %s, by the %s, %d likes are missing", got.snapshotTime, got.side, missing)
	}
	age := arrived.Sub(got.snapshotTime)
	if b.demanded && age > b.maxAge+clockSlack || age > s.cfg.MaxStale+clockSlack {
		t.Errorf("%s old, where %s was asked for", age, b.maxAge)
	}
	if !b.after.IsZero() && got.likes < s.ackedBefore(b.after.Add(time.Nanosecond)) {
		t.Errorf("as of %s, by the %s, without the write of the token %s", got.snapshotTime, got.side, b.after)
	}
}

// Whatever the two sides do, an answer is what its as-of says, and meets what
// its caller asked for; and nobody waits for ever.
func TestAnswersAreHonestInAnyWeather(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			inFollowedCache(t, 200*time.Millisecond, func(t *testing.T, c cacheBundle) {
				s := &season{cacheBundle: c}
				c.rest()
				c.store.Follower.Heartbeat = 100 * time.Millisecond
				c.rest()
				c.store.PrimaryLag = time.Duration(seed%3) * 300 * time.Millisecond
				c.store.Follower.BeforeCount, c.store.BeforeCount = s.follower.check, s.writer.check
				s.pass(t, rand.New(rand.NewPCG(seed, 1)))
				for kind := range s.answers {
					require.NotZero(t, s.answers[kind].Load(), "kind %d", kind)
				}
			})
		})
	}
}

// pass lets a minute pass.
func (s *season) pass(t *testing.T, rng *rand.Rand) {
	t.Helper()
	s.write(rng)
	var readers sync.WaitGroup
	for end := time.Now().Add(time.Minute); time.Now().Before(end); {
		switch rng.IntN(12) {
		case 0:
			s.follower.change(rng)
		case 1:
			s.writer.change(rng)
		case 2:
			lags := []time.Duration{0, 0, 500 * time.Millisecond, 3 * time.Second, 90 * time.Second}
			s.store.Follower.ExtraLag.Store(int64(lags[rng.IntN(len(lags))]))
		case 3, 4, 5:
			s.write(rng)
		default:
			own := rand.New(rand.NewPCG(rng.Uint64(), 2))
			readers.Go(func() { s.read(t, own) })
		}
		s.clock.Observe(testkit.DatabaseTime()) // as the heartbeat does
		after(time.Duration(rng.Int64N(int64(120 * time.Millisecond))))
	}
	readers.Wait()
	synctest.Wait()
}
