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
	// [byClient] is keyed by a hash of the client's id, so that a long id takes no extra memory. The hash has a random
	// seed, so that an attacker cannot choose an id that shares another client's bucket.
	seed     maphash.Seed
	byClient *otter.Cache[uint64, *bucket]
}

// newBuckets returns the token buckets of one limit. Each client's bucket holds up to [size] tokens, and takes one
// [period] to fill from empty. A size of 0 gives nil, which means no limit.
func newBuckets(size int, period time.Duration) *buckets {
	if size == 0 {
		return nil
	}

	return &buckets{
		size:     size,
		refill:   rate.Limit(float64(size) / period.Seconds()),
		seed:     maphash.MakeSeed(),
		byClient: otter.Must(&otter.Options[uint64, *bucket]{MaximumSize: maxClients}),
	}
}

// bucket is one client's token bucket. [mu] is held while a call reads the clock and passes the time to [tokens].
// Without mu, an older time could arrive after a newer one, and rate.Limiter would refill twice for the time between.
type bucket struct {
	mu     sync.Mutex
	tokens rate.Limiter
}

func (b *bucket) take(n int, refill rate.Limit) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.tokens.Limit() != refill {
		b.tokens.SetLimit(refill)
	}
	return b.tokens.AllowN(time.Now(), n)
}

// reservation is the result of an attempt to take tokens from a bucket. After a success, the field [wait] is 0. If the
// bucket had too few tokens, none were taken, and [wait] is the time until the bucket has enough.
type reservation struct {
	takenFrom *bucket
	tokens    int
	wait      time.Duration
}

func (b *buckets) take(client string, tokens int) reservation {
	return b.takeAtShare(client, tokens, 1)
}

// takeAtShare takes tokens from a client's bucket, and makes the bucket refill at only a fraction of the configured
// rate. The parameter share is that fraction, and must be above 0.
func (b *buckets) takeAtShare(client string, tokens int, share float64) reservation {
	if b == nil || tokens == 0 {
		return reservation{}
	}

	found := b.bucketOf(client)
	refill := b.refill * rate.Limit(share)
	tokens = min(tokens, b.size) // a full bucket allows any call

	taken := found.take(tokens, refill)
	if taken {
		return reservation{takenFrom: found, tokens: tokens}
	}

	missing := max(0, float64(tokens)-found.tokens.Tokens())
	return reservation{wait: time.Millisecond + time.Duration(missing/float64(refill)*float64(time.Second))}
}

// bucketOf returns a client's bucket. A new client gets a full bucket.
func (b *buckets) bucketOf(client string) *bucket {
	hash := maphash.String(b.seed, client)
	found, ok := b.byClient.GetIfPresent(hash)
	if !ok {
		found, _ = b.byClient.SetIfAbsent(hash, &bucket{tokens: *rate.NewLimiter(b.refill, b.size)})
	}
	return found
}

// refundIfUnused puts back all reserved tokens, if the write did not need them.
func (r reservation) refundIfUnused(used bool, err error) { //nolint:revive // used is a result, not a mode
	if !used {
		r.refundExcess(0, err)
	}
}

// refundExcess puts back the reserved tokens beyond the number that a write needed. A write with an unknown outcome may
// have committed, so it gets no refund.
//
// A refund can give the client one write too many. That happens if the bucket became full while the write was running.
func (r reservation) refundExcess(needed int, err error) {
	if needed < r.tokens && !errors.Is(err, storage.ErrOutcomeUnknown) {
		r.takenFrom.take(needed-r.tokens, r.takenFrom.tokens.Limit()) // a negative amount puts tokens back
	}
}
