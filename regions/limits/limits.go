// Package limits keeps one client from exhausting a node or the database.
//
// A client is a user, or a network address that [Proxies] determines.
//
// Each limit is a token bucket per client, in this node's memory. Only the transaction
// knows whether a write is a new reaction or an undo. So a write takes its tokens in
// advance, and returns the tokens that it did not need. If a bucket is empty, the Limiter
// marks the write. The transaction refuses a marked write only if the write needs that token.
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
	// maxClients bounds the buckets of one limit. The cache evicts rarely seen clients first.
	maxClients = 100_000
	// burstSeconds is how many seconds of its rate a bucket holds, for limits per second.
	burstSeconds = 5
	// refusalDelay slows down a client that retries as soon as it is refused. A refused write still costs a transaction.
	refusalDelay = 250 * time.Millisecond
)

// Config sets the limits of each client. 0 turns a limit off.
type Config struct {
	// Reactions, Calls and CacheMisses are per second.
	Reactions, Calls, CacheMisses int
	// Videos, Keys and Erasures are per day.
	Videos, Keys, Erasures int
	// WaitingWrites is the maximum number of one user's writes in flight.
	WaitingWrites int
}

// Limiter applies the limits. It is safe for concurrent use.
type Limiter struct {
	reactions, committedReactions, videos, keys, erasures, calls, cacheMisses *buckets

	// A write waits in a queue of the receiving node, and then in a queue of the committing node.
	receiving, committing *waitingWrites

	refusals *prometheus.CounterVec
}

// New returns a Limiter. registerer may be nil.
func New(cfg Config, registerer prometheus.Registerer) *Limiter {
	perSecond := func(n int) *buckets { return newBuckets(n*burstSeconds, burstSeconds*time.Second) }
	perDay := func(n int) *buckets { return newBuckets(n, 24*time.Hour) }
	l := &Limiter{
		reactions: perSecond(cfg.Reactions), committedReactions: perSecond(cfg.Reactions),
		calls: perSecond(cfg.Calls), cacheMisses: perSecond(cfg.CacheMisses),
		videos: perDay(cfg.Videos), keys: perDay(cfg.Keys), erasures: perDay(cfg.Erasures),
		receiving: newWaitingWrites(cfg.WaitingWrites), committing: newWaitingWrites(cfg.WaitingWrites),
		refusals: promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_limits_refusals_total", Help: "Calls that this node refused because their client exceeded a limit.",
		}, []string{"limit"}),
	}
	for _, limit := range storage.AllLimits() {
		l.refusals.WithLabelValues(string(limit))
	}
	return l
}

// SetFunc commits a write.
type SetFunc func(context.Context, storage.Set) (storage.Result, error)

// Receive applies a user's limits at the node that the client has called.
func (l *Limiter) Receive(ctx context.Context, set storage.Set, commit SetFunc) (storage.Result, error) {
	var reaction, video, key reservation
	if set.Desired != storage.None {
		reaction, video = l.reactions.take(string(set.User), 1), l.videos.take(string(set.User), 1)
	}
	if set.IdempotencyKey != "" {
		key = l.keys.take(string(set.User), 1)
	}
	set.OverLimit = storage.Usage{Reaction: reaction.wait > 0, Video: video.wait > 0, Key: key.wait > 0}
	result, err := l.receiving.admit(ctx, set, commit)
	reaction.refundIfUnused(result.Used.Reaction, err)
	video.refundIfUnused(result.Used.Video, err)
	key.refundIfUnused(result.Used.Key, err)
	if over, ok := errors.AsType[*storage.LimitError](err); ok && !errors.Is(err, storage.ErrOutcomeUnknown) {
		waits := map[storage.Limit]time.Duration{storage.LimitReactions: reaction.wait, storage.LimitVideos: video.wait, storage.LimitKeys: key.wait}
		return result, l.refuse(ctx, over.Limit, max(over.RetryAfter, waits[over.Limit]))
	}
	return result, err
}

// Decide limits a user's new reactions at the node that commits the write, so that calling several nodes
// does not multiply the rate. A user's videos have different home nodes. So each node allows the
// whole burst, but only its share of the rate: the fraction of all writes that it commits.
func (l *Limiter) Decide(ctx context.Context, set storage.Set, share float64, commit SetFunc) (storage.Result, error) {
	if set.Desired == storage.None || !guard.HomeLimit {
		return l.committing.admit(ctx, set, commit)
	}
	reaction := l.committedReactions.takeAtShare(string(set.User), 1, share) // a marked write needs the wait time too
	set.OverLimit.Reaction = set.OverLimit.Reaction || reaction.wait > 0
	result, err := l.committing.admit(ctx, set, commit)
	reaction.refundIfUnused(result.Used.Reaction, err)
	if over, ok := errors.AsType[*storage.LimitError](err); ok {
		over.RetryAfter = max(over.RetryAfter, reaction.wait)
	}
	return result, err
}

// Read charges a client for one call, and for the ids that the call reads from the database.
func (l *Limiter) Read(ctx context.Context, client string, cacheMisses int) error {
	if wait := l.calls.take(client, 1).wait; wait > 0 {
		return l.refuse(ctx, storage.LimitCalls, wait)
	}
	if wait := l.cacheMisses.take(client, cacheMisses).wait; wait > 0 {
		return l.refuse(ctx, storage.LimitCacheMisses, wait)
	}
	return nil
}

// AllowCacheMiss charges a client for the uncached counts in a write's reply. It refuses no write.
func (l *Limiter) AllowCacheMiss(client string) bool { return l.cacheMisses.take(client, 1).wait == 0 }

// Erase charges a client for one request to be erased. Each request writes log lines and reads the change log.
func (l *Limiter) Erase(ctx context.Context, client string) error {
	if wait := l.erasures.take(client, 1).wait; wait > 0 {
		return l.refuse(ctx, storage.LimitErasures, wait)
	}
	return nil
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
