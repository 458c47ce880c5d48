package limits

import (
	"errors"
	"hash/maphash"
	"sync"
	"time"

	"github.com/maypok86/otter/v2"
	"golang.org/x/time/rate"

	"likewise/storage"
)

// buckets holds the token buckets of one limit. A nil *buckets allows everything.
type buckets struct {
	size   int
	refill rate.Limit
	// The keys are hashes, so that long ids take no more memory. The random seed prevents chosen collisions.
	seed     maphash.Seed
	byClient *otter.Cache[uint64, *bucket]
}

// newBuckets returns buckets that hold size tokens, and fill from empty in one period.
func newBuckets(size int, period time.Duration) *buckets {
	if size == 0 {
		return nil
	}
	return &buckets{size, rate.Limit(float64(size) / period.Seconds()), maphash.MakeSeed(), otter.Must(&otter.Options[uint64, *bucket]{MaximumSize: maxClients})}
}

// bucket reads the clock under a lock. With times out of order, a rate.Limiter would refill an interval twice.
type bucket struct {
	mu     sync.Mutex
	tokens *rate.Limiter
}

func (b *bucket) take(n int, refill rate.Limit) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.tokens.Limit() != refill {
		b.tokens.SetLimit(refill)
	}
	return b.tokens.AllowN(time.Now(), n)
}

// reservation is the result of taking tokens. If wait is not 0, the bucket had too few, and none were taken.
type reservation struct {
	takenFrom *bucket
	wait      time.Duration
}

func (b *buckets) take(client string, tokens int) reservation {
	return b.takeAtShare(client, tokens, 1)
}

// takeAtShare takes tokens from a bucket that refills at a fraction of the limit's rate. share must be above 0.
func (b *buckets) takeAtShare(client string, tokens int, share float64) reservation {
	if b == nil || tokens == 0 {
		return reservation{}
	}
	hash, refill := maphash.String(b.seed, client), b.refill*rate.Limit(share)
	found, ok := b.byClient.GetIfPresent(hash)
	if !ok {
		found, _ = b.byClient.SetIfAbsent(hash, &bucket{tokens: rate.NewLimiter(refill, b.size)})
	}
	tokens = min(tokens, b.size) // a full bucket allows any call
	if found.take(tokens, refill) {
		return reservation{takenFrom: found}
	}
	missing := max(0, float64(tokens)-found.tokens.Tokens())
	return reservation{wait: time.Millisecond + time.Duration(missing/float64(refill)*float64(time.Second))}
}

// refundIfUnused returns a write's token, unless the write has used it or may have used it.
// The bucket has refilled meanwhile, so a slow write enlarges the next burst by at most one token.
func (r reservation) refundIfUnused(used bool, err error) { //nolint:revive // used is a result, not a mode
	if r.takenFrom != nil && !used && !errors.Is(err, storage.ErrOutcomeUnknown) {
		r.takenFrom.take(-1, r.takenFrom.tokens.Limit()) // a negative amount puts the token back
	}
}
