package routing

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
)

const (
	// lookAfter is how long a node goes by its topology before it looks at the
	// database's, give or take a quarter so that nodes do not look all at once:
	// 256 short rows, and the only way in which news comes of whoever changes them.
	lookAfter = 2 * time.Second
	// readTimeout bounds one read of the topology.
	readTimeout = 3 * time.Second
	// readAgainAfter and readAgainAtMost are the pauses between reads that did
	// not bring the epoch that was heard: from what a lagging read needs to what
	// a database that is down can bear from every node.
	readAgainAfter  = 100 * time.Millisecond
	readAgainAtMost = 5 * time.Second
)

var (
	errReadTimeout = errors.New("timed out")
	errEpochTooLow = errors.New("the database's topology is older than what a peer goes by")
)

// followTopology reads the topology every few seconds, and as soon as a higher
// epoch was heard: then until it has one as high. What it adopts the others hear
// of, so that the first node that looks brings it to all.
func (g *Gossip) followTopology(ctx context.Context) error {
	reads := &topologyReader{read: g.cfg.Topology, log: g.log, failed: g.metrics.readsFailed}
	for ctx.Err() == nil {
		look := time.NewTimer(jittered(g.lookAfter))
		select {
		case <-look.C:
			g.look(ctx, reads)
		case <-g.reread:
		case <-ctx.Done():
		}
		look.Stop()
		g.catchUp(ctx, reads)
	}
	return nil
}

// catchUp reads until the node is not behind what it has heard.
func (g *Gossip) catchUp(ctx context.Context, reads *topologyReader) {
	pause := backoff.NewExponentialBackOff()
	pause.InitialInterval, pause.MaxInterval = readAgainAfter, readAgainAtMost
	for g.behind() {
		g.look(ctx, reads)
		if g.behind() && !wait(ctx, pause.NextBackOff()) {
			return
		}
	}
}

// look reads the topology once and adopts it. Reads are strong and run one at a
// time, so the last answer is right even if its epoch is lower.
func (g *Gossip) look(ctx context.Context, reads *topologyReader) {
	g.mu.Lock()
	reported := g.known.epoch
	g.mu.Unlock()
	reads.once(ctx, func(t Topology) error {
		g.adopt(t)
		g.update(func(known *members) bool { return known.expireEpoch(reported) })
		if g.behind() {
			return errEpochTooLow
		}
		return nil
	})
}

// behind reports whether a higher epoch was heard than the node goes by.
func (g *Gossip) behind() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.known.behind()
}

// adopt swaps in a topology if it differs, and tells the others that the node
// has it.
func (g *Gossip) adopt(t Topology) {
	adopted := false
	g.update(func(known *members) bool {
		adopted = known.adopt(t)
		if adopted {
			g.say(known, func(n *Node) { n.TopologyEpoch, n.TopologyHash = t.Epoch, t.hash }, nil)
		}
		return adopted
	})
	if adopted {
		logChange(g.log, t)
	}
}

func logChange(log *zap.Logger, t Topology) {
	log.Info("topology changed", zap.Int64("epoch", t.Epoch))
}

// topologyReader reads the topology from the database, for one goroutine. It tells when
// reads begin to fail and when they no longer do, and nothing in between.
type topologyReader struct {
	read    func(context.Context) (Topology, error)
	log     *zap.Logger
	failed  prometheus.Counter
	failing bool
}

// once reads once, bounded, and hands what it read to take, whose error counts as
// one of reading.
func (r *topologyReader) once(ctx context.Context, take func(Topology) error) {
	bounded, cancel := context.WithTimeoutCause(ctx, readTimeout, errReadTimeout)
	defer cancel()
	t, err := r.read(bounded)
	if err == nil {
		err = take(t)
	}
	if ctx.Err() != nil {
		return // the node stops
	}
	if err != nil {
		r.failed.Inc()
	}
	if failing := err != nil; failing != r.failing {
		r.failing = failing
		r.tell(err)
	}
}

func (r *topologyReader) tell(err error) {
	if err != nil {
		r.log.Warn("topology not read; going by the last one and trying again", zap.Error(fmt.Errorf("reading the topology: %w", err)))
	} else {
		r.log.Info("topology read again")
	}
}

// jittered returns d, give or take up to a quarter of it.
func jittered(d time.Duration) time.Duration {
	return d - d/4 + rand.N(d/2+1) //nolint:gosec // it spreads load
}
