package countcache

import (
	"context"
	"time"

	"likewise/regions/internal/guard"
	"likewise/storage"
)

const (
	pollInterval = 250 * time.Millisecond
	// idleAfter is how long the polls continue after the last read.
	idleAfter = 10 * time.Second
	// maxPollChanges limits the changes that one poll reads. After a longer backlog, all entries are loaded again.
	maxPollChanges = 10_000
	// maxChangeRate is the number of changes per second above which polls only count the changes, and entries expire.
	// Polls read the changes again below half of that rate. deploy/docs/regions.md has the measurements.
	maxChangeRate = 5000
	// rateWindow is the time over which the rate of changes is averaged, so that a short burst does not empty the cache.
	rateWindow = 2 * time.Second
)

// logPosition says how far the cache has read the change log.
type logPosition struct {
	// epoch numbers the series of polls that have missed no change. It is 0 before the first poll.
	epoch    int64
	snapshot storage.CountShards // of the last poll
}

// epochOf returns the epoch that a loaded entry may follow, or 0. p is the position from before the load's query.
// The polls push only the changes after p, so the load must include all changes up to p.
func (p *logPosition) epochOf(loaded storage.CountShards) int64 {
	bothFromPrimary := loaded.Source == storage.Primary && p.snapshot.Source == storage.Primary
	covers := bothFromPrimary || loaded.Position.Covers(p.snapshot.Position) || !guard.LoadCovers
	if covers && loaded.Identity == p.snapshot.Identity {
		return p.epoch
	}
	return 0
}

// finishedPoll holds the times of a poll that has pushed all its changes. Each entry of the epoch gets these times.
type finishedPoll struct {
	view  // without counts
	epoch int64
	// renewedAt is the poll's start, from which the entries' lifetimes count. It is zero if the follower lags too much.
	renewedAt time.Time
}

// poller holds the state of [Cache.Run].
type poller struct {
	*Cache
	limit      int       // the most changes that the next poll may read
	advancedAt time.Time // the start of the poll that set the position
	rate       float64   // a moving average of the changes per second
	overloaded bool      // the rate is too high: see maxChangeRate
}

// Run polls the change log while clients read, until ctx ends. Without Run, all entries expire.
func (c *Cache) Run(ctx context.Context) {
	p := poller{Cache: c}
	var readAt time.Time

	for ctx.Err() == nil {
		started := time.Now()
		wasRead := c.wasRead.Swap(false)
		if wasRead {
			readAt = started
		}

		if started.Sub(readAt) < idleAfter || c.position.Load().epoch == 0 {
			outcome := p.awaitPoll(ctx, started)
			p.recordPoll(outcome)
		}

		c.signalPolled()
		storage.Sleep(ctx, pollInterval-time.Since(started))
	}
}

// Polled returns a channel that is closed when Run's next poll has succeeded, failed or been skipped.
// During a slow poll, the channel is closed after each pollInterval, so that streams still get counts from the primary.
func (c *Cache) Polled() <-chan struct{} { return *c.polled.Load() }

func (c *Cache) signalPolled() {
	polled := c.polled.Swap(new(make(chan struct{})))
	close(*polled)
}

// awaitPoll runs poll, and signals [Cache.Polled] while it waits.
func (p *poller) awaitPoll(ctx context.Context, started time.Time) string {
	done := make(chan string)
	go func() { done <- p.poll(ctx, started) }()

	for {
		select {
		case outcome := <-done:
			return outcome
		case <-time.After(pollInterval):
			p.signalPolled()
		}
	}
}

// poll reads the changes since the last position, and applies them. It returns the metric label "outcome".
func (p *poller) poll(ctx context.Context, started time.Time) (outcome string) {
	ctx, cancel := context.WithTimeout(ctx, p.follower.timeout)
	defer cancel()

	last := p.position.Load()
	changes, err := p.store.CountChanges(ctx, last.snapshot.Position, p.limit)
	if err != nil {
		p.limit /= 2 // the backlog may be too long for the timeout
		return "error"
	}

	next := &logPosition{epoch: last.epoch, snapshot: changes.Snapshot}
	freshAt := p.recordSuccess(p.follower, next.snapshot, started)

	sameLog := last.epoch > 0 && next.snapshot.Identity == last.snapshot.Identity
	covers := next.snapshot.Position.Covers(last.snapshot.Position) || !guard.PollCovers

	// An earlier position normally comes from a standby with more lag. But if the snapshot is much later than the
	// last snapshot, the database has lost changes, and a new epoch must start.
	if sameLog && !covers && next.snapshot.SnapshotTime().Sub(last.snapshot.SnapshotTime()) < maxClockSkew {
		return "behind"
	}

	outcome = "ok"
	if !sameLog || !covers || !changes.Complete && guard.PollEpoch {
		outcome = "gap"
		next.epoch++
	}

	// The order matters. A concurrent load either gets the pushes, or must cover the new position.
	// A read gets the new as-of only after the pushes.
	p.position.Store(next)
	if changes.Complete && sameLog {
		p.pushChanges(changes)
	}
	p.publish(next, started, freshAt)

	p.adjustLimit(changes.Changes, started)
	return outcome
}

// pushChanges updates the entries of the changed videos. Its lookups do not protect an entry from eviction.
func (p *poller) pushChanges(changes storage.CountChanges) {
	for _, video := range changes.Reload {
		if cached, ok := p.entries.GetEntryQuietly(video); ok {
			cached.Value.follow(p.lastPoll.Load()) // if the reload fails, the counts can be served with this as-of
			cached.Value.stopFollowing()
		}
	}

	for _, shard := range changes.Shards {
		if cached, ok := p.entries.GetEntryQuietly(shard.Video); ok && cached.Value.identity == changes.Snapshot.Identity {
			cached.Value.push(shard.CounterShard, changes.Snapshot.SnapshotTime())
		}
	}
}

// publish makes the times of a poll available to reads.
func (p *poller) publish(position *logPosition, started, freshAt time.Time) {
	poll := &finishedPoll{epoch: position.epoch}
	poll.AsOf = position.snapshot.AsOf
	poll.Source = position.snapshot.Source
	poll.snapshotTime = position.snapshot.SnapshotTime()
	poll.freshAt = freshAt

	// Without new changes, a standby with more lag has the same position, but earlier times.
	if last := p.lastPoll.Load(); last.epoch == poll.epoch && last.freshAt.After(freshAt) {
		poll.view = last.view
	}
	if p.newRequest(Freshness{}).isMetBy(poll.view) {
		poll.renewedAt = started
	}

	p.lastPoll.Store(poll)
}

// adjustLimit adds a poll's number of changes to the average rate, and decides whether the next poll reads changes.
func (p *poller) adjustLimit(changes int64, started time.Time) {
	elapsed := started.Sub(p.advancedAt).Seconds()
	p.advancedAt = started

	weight := min(1, elapsed/rateWindow.Seconds())
	p.rate += weight * (float64(changes)/elapsed - p.rate)
	p.overloaded = p.rate > maxChangeRate || p.overloaded && p.rate > maxChangeRate/2

	p.limit = maxPollChanges
	if p.overloaded {
		p.limit = 0
	}
}

func (p *poller) recordPoll(outcome string) {
	p.metrics.polls.WithLabelValues(outcome).Inc()

	if p.overloaded || time.Since(p.lastPoll.Load().renewedAt) > maxLifetime {
		p.metrics.following.Set(0)
	} else {
		p.metrics.following.Set(1)
	}
}
