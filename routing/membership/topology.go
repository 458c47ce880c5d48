package membership

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/routing"
	"likewise/storage/failurelog"
)

const (
	// pollInterval is the average time between two reads of the topology.
	// A command that changes the topology notifies no node, so the nodes must poll.
	pollInterval = 2 * time.Second
	// readTimeout limits one read of the topology.
	readTimeout = 3 * time.Second
	// minRetryDelay and maxRetryDelay bound the backoff between reads while the node's topology is outdated.
	minRetryDelay = 100 * time.Millisecond
	maxRetryDelay = 5 * time.Second
)

var (
	errReadTimeout = errors.New("reading the topology timed out")
	errEpochTooLow = errors.New("another node uses a newer topology than the database returned")
)

// followTopology polls the topology until ctx ends. When another node reports a higher epoch or another primary,
// followTopology reads at once. It retries with backoff until this node has reached the highest epoch.
func (g *Gossip) followTopology(ctx context.Context) {
	reader := newTopologyReader(g.cfg.Topology, g.log, g.metrics.readFailures)
	retry := backoff.NewExponentialBackOff()
	retry.InitialInterval = minRetryDelay
	retry.MaxInterval = maxRetryDelay

	for {
		idle, cancel := context.WithTimeout(ctx, jitter(pollInterval))
		_, _ = g.await(idle, (*snapshot).needsRead) // a timeout means that the next poll is due
		cancel()
		if ctx.Err() != nil {
			return
		}

		retry.Reset()
		g.pollTopology(ctx, reader)
		for g.latest.Load().behind() && sleep(ctx, retry.NextBackOff()) {
			g.pollTopology(ctx, reader)
		}
	}
}

// pollTopology reads the topology from the database once, and makes this node use it. A topology with a lower epoch
// is accepted too: the read is never stale, so only a restore of the database can have lowered the epoch.
func (g *Gossip) pollTopology(ctx context.Context, reader *topologyReader) {
	before := g.latest.Load()
	answered := false

	reader.poll(ctx, before.topology, func(t routing.Topology) error {
		answered = true
		g.update(func(s *state) {
			s.setTopology(t)
			s.expireEpoch(before.highestEpoch)
			s.self.Earlier = before.otherPrimaries()
			s.self.Stale = false
		})

		if g.latest.Load().behind() {
			return errEpochTooLow
		}
		return nil
	})

	if !answered && ctx.Err() == nil {
		g.update(func(s *state) { s.self.Stale = true })
	}
}

// topologyReader reads the topology from the database. It counts and logs failed reads.
type topologyReader struct {
	read     func(context.Context) (routing.Topology, error)
	log      *zap.Logger
	failures prometheus.Counter
	outages  *failurelog.Log
}

func newTopologyReader(read func(context.Context) (routing.Topology, error), log *zap.Logger, failures prometheus.Counter) *topologyReader {
	outages := failurelog.New(log, "cannot read the topology; using the last one and retrying", "reading the topology works again")
	return &topologyReader{read: read, log: log, failures: failures, outages: outages}
}

// poll reads the topology once, and calls adopt to make the node use it. An error from adopt counts as a failed
// read. current is the topology in use before the read; poll needs it only to log a change.
func (r *topologyReader) poll(ctx context.Context, current routing.Topology, adopt func(routing.Topology) error) {
	readCtx, cancel := context.WithTimeoutCause(ctx, readTimeout, errReadTimeout)
	defer cancel()

	t, err := r.read(readCtx)
	if ctx.Err() != nil {
		return // the node is stopping
	}

	if err == nil {
		err = adopt(t)
		if t.Hash() != current.Hash() {
			r.log.Info("topology changed", zap.Int64("epoch", t.Epoch))
		}
	}

	if err != nil {
		r.failures.Inc()
	}
	r.outages.Record(err)
}

// jitter returns a random duration within 25% of d, so that nodes do not poll at the same moment.
func jitter(d time.Duration) time.Duration {
	return d - d/4 + rand.N(d/2+1) //nolint:gosec // the value only spreads load
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
