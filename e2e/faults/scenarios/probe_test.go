//go:build faults

package scenarios

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/internal/runner"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/routing"
	"likewise/storage"
)

const (
	// defaultLimit is the timeout for waiting on a condition that a healthy cluster meets almost at once.
	defaultLimit = 10 * time.Second
	// refusalTimeout is the deadline of a write that a node must refuse.
	refusalTimeout = 3 * time.Second
	// readTimeout is the deadline of a read of counts or metrics.
	readTimeout = 2 * time.Second
)

// probe is a client that calls chosen nodes while the workload runs, to check the invariant of one scenario.
// It has its own video, and each of its users likes the video once. Its methods may be called concurrently.
type probe struct {
	s     *runner.ScenarioContext
	video string
	users atomic.Int64
}

func newProbe(s *runner.ScenarioContext) *probe {
	return &probe{s: s, video: s.Prefix + "probe"}
}

// newProbeWithOneLike creates a probe, likes the probe's video once, and waits until all nodes show that like.
func newProbeWithOneLike(s *runner.ScenarioContext) *probe {
	p := newProbe(s)
	p.awaitWrites(defaultLimit, s.Nodes(), p.newUsers(1))
	p.awaitLikes(defaultLimit, s.Nodes(), 1)
	p.awaitFreshCounts(defaultLimit, s.Nodes())
	return p
}

func (p *probe) newUser() string { return fmt.Sprintf("%s-%d", p.video, p.users.Add(1)) }

func (p *probe) newUsers(n int) (users []string) {
	for range n {
		users = append(users, p.newUser())
	}
	return users
}

// newUsersAt returns n new users, chosen so that their likes of the probe's video are routed to the given home node.
func (p *probe) newUsersAt(home *cluster.Node, n int) (users []string) {
	for len(users) < n {
		if user := p.newUser(); p.s.HomeNode(p.s.T, p.key(user)) == home.Name() {
			users = append(users, user)
		}
	}
	return users
}

// newUserPerSlot returns one new user for each slot whose home node is the given node. When all these users like the
// probe's video, each of the node's slots receives one write.
func (p *probe) newUserPerSlot(home *cluster.Node) (users []string) {
	for seen := map[routing.Slot]bool{}; len(seen) < routing.Slots; {
		user := p.newUser()
		slot := routing.SlotOf(p.video, user)
		if !seen[slot] && p.s.HomeNode(p.s.T, p.key(user)) == home.Name() {
			users = append(users, user)
		}
		seen[slot] = true
	}
	return users
}

func (p *probe) key(user string) workload.Key {
	return workload.Key{Video: storage.VideoID(p.video), User: storage.UserID(user)}
}

// like sends a user's like to a node once. The idempotency key makes a retry safe.
func (p *probe) like(ctx context.Context, timeout time.Duration, n *cluster.Node, user string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return p.s.Do(ctx, n, workload.Op{Kind: workload.Set, Key: p.key(user), Desired: storage.Like, IdempotencyKey: user})
}

// awaitWrites makes all the given users like the probe's video, concurrently. It retries a failed like through the
// next of the given nodes. The test fails unless every like succeeds within the limit.
func (p *probe) awaitWrites(limit time.Duration, nodes []*cluster.Node, users []string) {
	runner.ForEach(users, func(user string) {
		next := slices.Index(users, user)
		p.s.Within(limit, "the like of "+user+" succeeds", func(ctx context.Context) error {
			next++
			return p.like(ctx, limit, nodes[next%len(nodes)], user)
		})
	})
}

// assertRefusesWrites sends likes to a node until one like has a known outcome. That outcome must be a refusal: the
// test fails if the node accepts the like.
func (p *probe) assertRefusesWrites(n *cluster.Node) bool {
	accepted, ok := p.awaitDefiniteOutcome(3*refusalTimeout, n)
	return ok && assert.False(p.s.T, accepted, "%s accepted a write that it cannot commit", n.Name())
}

// awaitDefiniteOutcome sends new likes to a node until the node accepts one or refuses one.
// It ignores unknown outcomes, which are normal right after a fault.
func (p *probe) awaitDefiniteOutcome(limit time.Duration, n *cluster.Node) (accepted, ok bool) {
	ok = p.s.Within(limit, n.Name()+" accepts or refuses a write", func(ctx context.Context) error {
		err := p.like(ctx, refusalTimeout, n, p.newUser())
		if accepted = err == nil; isRetryableRefusal(err) {
			return nil
		}
		return err
	})
	return accepted, ok
}

// isRetryableRefusal reports whether a node replied that the write had no effect and may succeed later.
func isRetryableRefusal(err error) bool {
	retryable := connect.CodeOf(err) == connect.CodeUnavailable || connect.CodeOf(err) == connect.CodeResourceExhausted
	return connect.IsWireError(err) && retryable && workload.OutcomeOf(err) == workload.Failed
}

func (p *probe) counts(ctx context.Context, timeout time.Duration, n *cluster.Node) (*likewisev1.Counts, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err := p.s.Client(n).GetCounts(ctx, &likewisev1.GetCountsRequest{VideoId: p.video})
	return reply.GetCounts(), err
}

// awaitCounts polls each node for the counts of the probe's video, until the function matches returns true for them.
// The test fails if that takes longer than the limit.
func (p *probe) awaitCounts(limit time.Duration, nodes []*cluster.Node, description string, matches func(*likewisev1.Counts) bool) {
	runner.ForEach(nodes, func(n *cluster.Node) {
		p.s.Within(limit, n.Name()+" shows "+description, func(ctx context.Context) error {
			counts, err := p.counts(ctx, readTimeout, n)
			if err == nil && !matches(counts) {
				return fmt.Errorf("the counts are {%v}", counts)
			}
			return err
		})
	})
}

func (p *probe) awaitLikes(limit time.Duration, nodes []*cluster.Node, atLeast int) {
	p.awaitCounts(limit, nodes, fmt.Sprintf("at least %d likes", atLeast), func(c *likewisev1.Counts) bool {
		return c.GetLikes() >= int64(atLeast)
	})
}

func (p *probe) awaitFreshCounts(limit time.Duration, nodes []*cluster.Node) {
	p.awaitCounts(limit, nodes, "fresh counts", runner.IsFresh)
}

func (p *probe) awaitFollowerReads(limit time.Duration, nodes []*cluster.Node) {
	p.awaitCounts(limit, nodes, "counts from its standby", func(c *likewisev1.Counts) bool {
		return c.GetSource() == likewisev1.CountSource_FOLLOWER
	})
}

// awaitMetric polls a metric of each node until the value satisfies the given predicate, and retries failed requests.
// The test fails if that takes longer than the limit.
func awaitMetric(s *runner.ScenarioContext, limit time.Duration, nodes []*cluster.Node, description string, matches func(float64) bool, name string, labels ...string) {
	runner.ForEach(nodes, func(n *cluster.Node) {
		s.Within(limit, n.Name()+" reports "+description, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, readTimeout)
			defer cancel()
			value, err := s.ReadMetric(ctx, n, name, labels...)
			if err == nil && !matches(value) {
				return fmt.Errorf("%s is %v", name, value)
			}
			return err
		})
	})
}

// awaitFullMembership checks that every node lists all nodes as ready within the limit.
func awaitFullMembership(s *runner.ScenarioContext, limit time.Duration) {
	allReady := func(ready float64) bool { return int(ready) == len(s.Nodes()) }
	awaitMetric(s, limit, s.Nodes(), "all nodes as ready", allReady, "likewise_routing_nodes", "state=ready")
}
