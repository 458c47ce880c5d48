package membership

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/storage/failurelog"
)

const (
	// minRejoinInterval is the time between a node's first and second attempt to join its seeds. It is short, so
	// that nodes that start together find each other quickly. The interval then doubles after each attempt, up to
	// RejoinEvery.
	minRejoinInterval = 250 * time.Millisecond
	// parallelJoins is the maximum number of seeds that a node tries to join concurrently. If the node tried one
	// seed at a time, an unreachable seed would delay the remaining seeds.
	parallelJoins = 8
	// resolveTimeout limits the DNS lookup of one seed.
	resolveTimeout = 2 * time.Second
	// minRejections is the minimum number of join attempts that one seed must reject before Run fails with a
	// SeedsRefusedError. One rejection does not prove a wrong key, because a seed that is starting or stopping
	// also rejects attempts.
	minRejections = 3
)

// joinSeeds keeps trying to join each seed that is not a live member, until ctx ends. These retries reconnect the
// cluster after a long network partition, because memberlist itself stops contacting a member that has been dead
// for 30 s.
//
// Once, when admissionPeriod has passed, joinSeeds checks for a wrong gossip key or seed address. It returns a
// SeedsRefusedError if the node has found no other member and a seed has rejected most join attempts.
func (g *Gossip) joinSeeds(ctx context.Context, c *cluster) error {
	j := &joiner{g: g, cluster: c, unresolved: map[string]*failurelog.Log{}, unjoined: map[netip.AddrPort]*failurelog.Log{}}
	rejections := seedRejections{}
	checkAt := time.Now().Add(admissionPeriod)
	shortest := min(minRejoinInterval, g.cfg.RejoinEvery)

	for interval := shortest; ; interval = min(2*interval, g.cfg.RejoinEvery) {
		start := time.Now()
		attempts := j.joinMissing(ctx)

		if rejections != nil {
			rejections.add(attempts)
		}
		if rejections != nil && !time.Now().Before(checkAt) && ctx.Err() == nil {
			if seeds := rejections.seeds(); len(seeds) > 0 && len(g.latest.Load().others) == 0 {
				return &SeedsRefusedError{Seeds: seeds}
			}
			rejections = nil
		}

		g.update(func(s *state) { s.forgetDead(time.Now()) })

		// Count the interval from the start of the join attempts, not from their end. Otherwise an attempt that
		// takes seconds to time out would delay the next attempt by those seconds.
		if !sleep(ctx, max(interval-time.Since(start), shortest)) {
			return nil
		}
	}
}

// joiner connects this node to its seeds, the configured gossip addresses of other nodes.
type joiner struct {
	g          *Gossip
	cluster    *cluster
	unresolved map[string]*failurelog.Log
	unjoined   map[netip.AddrPort]*failurelog.Log
}

// joinAttempt is the result of one attempt to join a seed.
type joinAttempt struct {
	seed netip.AddrPort
	err  error
	// rejected is true if the seed accepts TCP connections, but the join failed well before its timeout. The likely
	// cause is a different gossip key, or a port that does not serve gossip.
	rejected bool
}

// joinMissing makes one attempt to join each seed address that does not belong to a live member or to this node.
func (j *joiner) joinMissing(ctx context.Context) []joinAttempt {
	seeds := j.missingSeeds(ctx)
	j.g.metrics.seedsMissing.Set(float64(len(seeds)))

	attempts := make([]joinAttempt, len(seeds))
	var group errgroup.Group
	group.SetLimit(parallelJoins)
	for i, seed := range seeds {
		group.Go(func() error {
			start := time.Now()
			err := j.cluster.join(seed)
			rejected := err != nil && time.Since(start) < streamTimeout/2 && j.cluster.acceptsConnections(ctx, seed)
			attempts[i] = joinAttempt{seed, err, rejected}
			return nil
		})
	}
	_ = group.Wait() // attempts holds the errors

	if ctx.Err() == nil {
		j.logAttempts(attempts)
	}
	return attempts
}

// logAttempts logs the failed attempts, and the recovery of each seed that is no longer missing.
func (j *joiner) logAttempts(attempts []joinAttempt) {
	recovered := j.unjoined
	j.unjoined = map[netip.AddrPort]*failurelog.Log{}

	for _, a := range attempts {
		if a.err == nil {
			continue
		}

		seedLog := j.g.log.With(zap.Stringer("peer", a.seed))
		j.unjoined[a.seed] = cmp.Or(recovered[a.seed], failurelog.New(seedLog, "cannot join a seed; retrying", "joined a seed"))
		j.unjoined[a.seed].Record(a.err)
		delete(recovered, a.seed)
	}

	for _, failures := range recovered {
		failures.End()
	}
}

// missingSeeds returns the addresses of the seeds that are neither live members nor this node.
func (j *joiner) missingSeeds(ctx context.Context) []netip.AddrPort {
	present := ownAddrs(j.cluster.addr, j.g.cfg.BindAddr)
	for _, m := range j.g.latest.Load().liveOthers() {
		present = append(present, m.gossipAddr)
	}

	var missing []netip.AddrPort
	for _, seed := range j.g.cfg.Seeds {
		if j.unresolved[seed] == nil {
			j.unresolved[seed] = failurelog.New(j.g.log.With(zap.String("peer", seed)), "cannot resolve a seed; retrying", "resolved a seed")
		}

		addrs, err := resolveSeed(ctx, seed)
		if ctx.Err() == nil {
			j.unresolved[seed].Record(err)
		}

		for _, addr := range addrs {
			if !slices.Contains(present, addr) && !slices.Contains(missing, addr) {
				missing = append(missing, addr)
			}
		}
	}

	return missing
}

// resolveSeed returns all addresses of a seed. A DNS name, such as a headless service, may have several.
func resolveSeed(ctx context.Context, seed string) ([]netip.AddrPort, error) {
	host, port, _ := parseSeed(seed) // checked by Validate
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()

	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, fmt.Errorf("seed %q: %w", seed, err)
	}

	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), port)
	}
	return addrs, nil
}

// ownAddrs returns the addresses at which this node would reach itself: the advertised address
// and the bound address. If the node binds all interfaces, the result has an address for each interface.
func ownAddrs(advertised netip.AddrPort, bindAddr string) []netip.AddrPort {
	own := []netip.AddrPort{advertised}
	bind, _ := parseBindAddr(bindAddr) // checked by Validate
	port := cmp.Or(bind.Port(), advertised.Port())

	if !bind.Addr().IsUnspecified() {
		return append(own, netip.AddrPortFrom(bind.Addr(), port))
	}

	interfaces, _ := net.InterfaceAddrs() // after an error the node may join itself, which is harmless
	for _, a := range interfaces {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, netip.AddrPortFrom(prefix.Addr().Unmap(), port))
		}
	}
	return own
}

// seedRejections counts, for each seed, how often a starting node tried to join it and how often the seed rejected
// the attempt.
type seedRejections map[netip.AddrPort]struct{ attempts, rejected int }

func (r seedRejections) add(attempts []joinAttempt) {
	for _, a := range attempts {
		count := r[a.seed]
		count.attempts++
		if a.rejected {
			count.rejected++
		}
		r[a.seed] = count
	}
}

// seeds returns the sorted addresses of the seeds that rejected at least minRejections join attempts and more than
// half of all attempts. A majority is enough because, on a busy machine, a rejection can arrive so late that it
// counts as a timeout.
func (r seedRejections) seeds() []string {
	var seeds []string
	for seed, count := range r {
		if count.rejected >= minRejections && 2*count.rejected > count.attempts {
			seeds = append(seeds, seed.String())
		}
	}

	slices.Sort(seeds)
	return seeds
}
