// Package limits keeps one client from exhausting a node or the database.
//
// A client is a user, or else the network address that a request comes from: see [Proxies.Client].
//
// Each rate limit is a token bucket per client, in this node's memory. A write costs one token of a rate,
// and its [StoredBytes] of a quota. Some writes are free, such as a repeated like, but only the database transaction
// can recognize them. So a write is limited in three steps:
//
//  1. The Limiter takes the write's tokens in advance. It notes each empty bucket in storage.Set.OverLimit.
//  2. The transaction refuses the write if the write needs a token from an empty bucket. An undo always passes.
//  3. The Limiter refunds the tokens that the write did not need.
package limits

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"likewise/regions/internal/guard"
	"likewise/storage"
)

const (
	// maxClients is the maximum number of clients whose token buckets one limit keeps in memory. Beyond that number, the
	// buckets of rarely seen clients are evicted first.
	maxClients = 100_000
	// burstSeconds sets the burst of the per-second limits: a limit of 10 per second allows 50 requests at once.
	burstSeconds = 5
	// refusalDelay is how long the node waits before it sends a refusal. The wait slows down a client that retries
	// immediately. Such retries are expensive, because even a refused write runs a database transaction.
	refusalDelay = 250 * time.Millisecond
)

// Config sets the limits of each client. A field with the value 0 turns its limit off.
// The defaults apply only to the flags of "likewise serve". [StoredBytes] gives the bytes of a write.
type Config struct {
	Reactions     int `name:"limit-reactions" default:"10" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each user this many likes and dislikes a second. 0 turns it off."`
	Calls         int `name:"limit-calls" default:"200" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each client this many reads a second. A client is a user, or with --trusted-proxies a network. 0 turns it off."`
	CacheMisses   int `name:"limit-cache-misses" default:"1000" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each client to load this many videos a second from the database. 0 turns it off."`
	Bytes         int `name:"limit-bytes" default:"3000000" zero:"" max:"1000000000000" placeholder:"N" group:"Limits:" help:"Allow each user to store this many bytes a day, and to save up for four days. A like takes about 2 kB. 0 turns it off."`
	NetworkBytes  int `name:"limit-network-bytes" default:"9900000" zero:"" max:"1000000000000" placeholder:"N" group:"Limits:" help:"Allow all visitors of a network to store this many bytes a day, and to save up for four days. 0 turns it off."`
	Erasures      int `name:"limit-erasures" default:"10" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each user, and each network of visitors, this many erasure requests a day. 0 turns it off."`
	WaitingWrites int `name:"limit-waiting-writes" default:"32" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each user this many writes in flight. 0 turns it off."`
	Visitors      int `name:"limit-visitors" default:"50" zero:"" max:"1000000" placeholder:"N" group:"Limits:" help:"Allow each network this many new visitors an hour, and the write rate of this many users. 0 turns it off."`
}

// Limiter applies the limits. It is safe for concurrent use.
type Limiter struct {
	// A write is charged to its user. A visitor's write is also charged to the visitor's network.
	// Visitors have their own buckets, so that many visitor ids cannot evict, and thereby refill, a signed-in user's bucket.
	users, visitors, networks writeBuckets

	committedReactions, erasures, calls, cacheMisses, newVisitors *buckets

	// [receiving] limits each user's writes in flight that this node received from the client. [committing] limits each
	// user's writes in flight that this node commits, including writes that other nodes forwarded.
	receiving, committing *waitingWrites
	// [receivingByNetwork] limits the writes in flight of all visitors of a network.
	receivingByNetwork *waitingWrites

	// All signed-in users share one bucket of [userErasures], and all visitors share one bucket of [visitorErasures].
	userErasures, visitorErasures *buckets

	refusals *prometheus.CounterVec
}

// maxWaitingVisitors keeps the visitors (browsers without an account) of one IP address from filling the node's write
// queue. The network may have at most maxWaitingVisitors * Config.WaitingWrites writes in flight.
const maxWaitingVisitors = 8

// erasuresPerSecond limits how many requests to erase a user's data one node accepts from all signed-in users
// together. Visitors have a separate limit of half that rate.
// Each erasure briefly locks every slot, which delays other users' writes.
const erasuresPerSecond = 2

// New returns a Limiter. registerer may be nil.
func New(cfg Config, registerer prometheus.Registerer) *Limiter {
	perSecond := func(n int) *buckets { return newBuckets(n*burstSeconds, burstSeconds*time.Second) }
	perDay := func(n int) *buckets { return newBuckets(n, 24*time.Hour) }
	quota := func(n int) *buckets { return newBuckets(n*quotaDays, quotaDays*24*time.Hour) }

	l := &Limiter{
		users:    writeBuckets{perSecond(cfg.Reactions), quota(cfg.Bytes), storage.LimitBytes},
		visitors: writeBuckets{perSecond(cfg.Reactions), quota(cfg.Bytes), storage.LimitBytes},
		networks: writeBuckets{perSecond(cfg.Visitors * cfg.Reactions), quota(cfg.NetworkBytes), storage.LimitNetworkBytes},

		committedReactions: perSecond(cfg.Reactions),
		calls:              perSecond(cfg.Calls),
		cacheMisses:        perSecond(cfg.CacheMisses),
		erasures:           perDay(cfg.Erasures),
		newVisitors:        newBuckets(cfg.Visitors, time.Hour),

		receiving:          newWaitingWrites(cfg.WaitingWrites),
		committing:         newWaitingWrites(cfg.WaitingWrites),
		receivingByNetwork: newWaitingWrites(min(cfg.Visitors, maxWaitingVisitors) * cfg.WaitingWrites),

		refusals: promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_limits_refusals_total", Help: "Calls that this node refused because their client exceeded a limit.",
		}, []string{"limit"}),
	}
	if cfg.Erasures > 0 {
		l.userErasures = perSecond(erasuresPerSecond)
		l.visitorErasures = perSecond(erasuresPerSecond / 2)
	}

	for _, limit := range storage.AllLimits() {
		l.refusals.WithLabelValues(string(limit))
	}
	return l
}

// SetFunc commits a write.
type SetFunc func(context.Context, storage.Set) (storage.Result, error)

// Receive applies a user's write limits, and calls commit to store the write. It runs on the node that the client
// called, which may differ from the node that commits the write.
//
// network is the network of a visitor (a browser without an account), or "" for a signed-in user. A network's visitors
// also share limits. Otherwise one person could escape the per-user limits by registering many visitor ids.
func (l *Limiter) Receive(ctx context.Context, network string, set storage.Set, commit SetFunc) (storage.Result, error) {
	own := l.users
	next := commit
	if network != "" {
		own = l.visitors
		next = func(ctx context.Context, set storage.Set) (storage.Result, error) {
			return l.networks.charge(ctx, network, set, l.receivingByNetwork, commit)
		}
	}

	result, err := own.charge(ctx, string(set.User), set, l.receiving, next)
	if over, ok := errors.AsType[*storage.LimitError](err); ok && !errors.Is(err, storage.ErrOutcomeUnknown) {
		return result, l.refuse(ctx, over.Limit, over.RetryAfter)
	}
	return result, err
}

// writeBuckets holds the token buckets of the limits on writes.
type writeBuckets struct {
	reactions, bytes *buckets
	bytesLimit       storage.Limit // the name of [bytes] in a refusal
}

// charge takes a write's tokens from the client's buckets, calls commit, and refunds the tokens that the write did not
// need. The parameter waiting limits the client's writes in flight. If an empty bucket causes a refusal, the error's
// RetryAfter is at least the time until that bucket has enough tokens.
func (b writeBuckets) charge(
	ctx context.Context, client string, set storage.Set, waiting *waitingWrites, commit SetFunc,
) (storage.Result, error) {
	mayUse := storage.Usage{Reaction: set.Desired != storage.None, Key: set.IdempotencyKey != ""}

	var reaction reservation
	if mayUse.Reaction {
		reaction = b.reactions.take(client, 1)
	}
	if reaction.wait > 0 {
		set.OverLimit.Reaction = true
	}

	bytes := b.bytes.take(client, StoredBytes(set, mayUse))
	if bytes.wait > 0 {
		set.OverLimit = mayUse
	}

	result, err := waiting.admit(ctx, client, set, commit)

	reaction.refundIfUnused(result.Used.Reaction, err)
	bytes.refundExcess(StoredBytes(set, result.Used), err)

	if over, ok := errors.AsType[*storage.LimitError](err); ok && over.Limit != storage.LimitWaitingWrites {
		over.RetryAfter = max(over.RetryAfter, reaction.wait, bytes.wait)
		if bytes.wait > 0 {
			over.Limit = b.bytesLimit // the transaction does not know which bucket was empty
		}
	}

	return result, err
}

// Decide applies a user's limit on reactions at the node that commits the write. Without this second check, a user
// could multiply the allowed rate by calling several nodes.
//
// The parameter share is the fraction of the cluster's writes that this node commits. The node multiplies the
// configured rate by share, so that the rates of all nodes add up to the configured rate. The burst is not reduced.
func (l *Limiter) Decide(ctx context.Context, set storage.Set, share float64, commit SetFunc) (storage.Result, error) {
	if set.Desired == storage.None || !guard.HomeLimit {
		return l.committing.admit(ctx, string(set.User), set, commit)
	}

	reaction := l.committedReactions.takeAtShare(string(set.User), 1, share) // also if OverLimit is set, to get RetryAfter
	set.OverLimit.Reaction = set.OverLimit.Reaction || reaction.wait > 0

	result, err := l.committing.admit(ctx, string(set.User), set, commit)

	reaction.refundIfUnused(result.Used.Reaction, err)
	if over, ok := errors.AsType[*storage.LimitError](err); ok {
		over.RetryAfter = max(over.RetryAfter, reaction.wait)
	}
	return result, err
}

// Read applies the limits Config.Calls and Config.CacheMisses to one read request. The parameter cacheMisses is the
// number of requested videos that need a load. Read returns a *storage.LimitError if the client exceeds either
// limit.
func (l *Limiter) Read(ctx context.Context, client string, cacheMisses int) error {
	if wait := l.calls.take(client, 1).wait; wait > 0 {
		return l.refuse(ctx, storage.LimitCalls, wait)
	}
	if wait := l.cacheMisses.take(client, cacheMisses).wait; wait > 0 {
		return l.refuse(ctx, storage.LimitCacheMisses, wait)
	}
	return nil
}

// HasSpareMisses reports whether a client's bucket of Config.CacheMisses stays half full after more misses. It takes no token.
func (l *Limiter) HasSpareMisses(client string, misses int) bool {
	b := l.cacheMisses
	return b == nil || b.bucketOf(client).tokens.Tokens() >= float64(misses+b.size/2)
}

// AllowCacheMiss reports whether a client may make the node read one uncached video's counts for the reply to a write.
// The read costs one token of the client's Config.CacheMisses limit.
func (l *Limiter) AllowCacheMiss(client string) bool { return l.cacheMisses.take(client, 1).wait == 0 }

// Erase calls erase to delete a user's data, unless the client has reached Config.Erasures or the node has reached
// erasuresPerSecond.
//
// A failed erasure normally does not count against Config.Erasures. An erasure that the client canceled does count if
// it may have committed. If such erasures were free, a client could escape the limit by canceling each call.
func (l *Limiter) Erase(ctx context.Context, client string, erase func() error) error {
	return l.chargeErasure(ctx, client, l.userErasures, erase)
}

// EraseVisitor is Erase for a visitor. Visitors do not count against the erasuresPerSecond of signed-in users.
func (l *Limiter) EraseVisitor(ctx context.Context, network string, erase func() error) error {
	return l.chargeErasure(ctx, network, l.visitorErasures, erase)
}

func (l *Limiter) chargeErasure(ctx context.Context, client string, shared *buckets, erase func() error) error {
	token := l.erasures.take(client, 1)
	if token.wait > 0 {
		return l.refuse(ctx, storage.LimitErasures, token.wait)
	}

	if wait := shared.take("", 1).wait; wait > 0 {
		token.refundIfUnused(false, nil)
		return l.refuse(ctx, storage.LimitErasures, wait)
	}

	err := erase()
	used := err == nil || errors.Is(ctx.Err(), context.Canceled) && errors.Is(err, storage.ErrOutcomeUnknown)
	token.refundIfUnused(used, nil)
	return err
}

func (l *Limiter) refuse(ctx context.Context, limit storage.Limit, retryAfter time.Duration) error {
	l.refusals.WithLabelValues(string(limit)).Inc()

	delay := refusalDelay
	if deadline, ok := ctx.Deadline(); ok {
		delay = min(delay, time.Until(deadline)/2)
	}
	if limit != storage.LimitWaitingWrites { // this refusal costs no transaction
		storage.Sleep(ctx, delay)
	}

	return &storage.LimitError{Limit: limit, RetryAfter: retryAfter}
}
