package fault

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/verify"
	"likewise/routing"
	"likewise/storage"
)

const (
	// refuseWithin is the deadline of a write that is to be refused.
	refuseWithin = 3 * time.Second
	// askWithin bounds a call that should be answered at once.
	askWithin = 2 * time.Second
)

// caller is somebody who asks front doors beside the traffic, about a video of
// his own. Each of his writes is the like of another user, once and for good.
type caller struct {
	lab
	video string
	named atomic.Int64
}

func (l lab) caller(about string) *caller {
	return &caller{lab: l, video: l.Run + "-" + about}
}

// user names somebody who has not liked the video yet.
func (c *caller) user() string { return fmt.Sprintf("%s-%d", c.video, c.named.Add(1)) }

// usersAt names n users whose likes have their home at one node.
func (c *caller) usersAt(ctx context.Context, home *cluster.Node, n int) ([]string, error) {
	m, err := c.healthy(ctx)
	if err != nil {
		return nil, err
	}
	var users []string
	for len(users) < n {
		user := c.user()
		if node, _ := m.HomeNode(routing.SlotOf(c.video, user)); node.Name == home.Name() {
			users = append(users, user)
		}
	}
	return users, nil
}

// userInEachSlotOf names a user for each slot whose home is at one node.
func (c *caller) userInEachSlotOf(ctx context.Context, home *cluster.Node) ([]string, error) {
	m, err := c.healthy(ctx)
	if err != nil {
		return nil, err
	}
	missing := map[routing.Slot]bool{}
	for slot := range routing.Slots {
		if node, _ := m.HomeNode(routing.Slot(slot)); node.Name == home.Name() {
			missing[routing.Slot(slot)] = true
		}
	}
	var users []string
	for len(missing) > 0 {
		user := c.user()
		if slot := routing.SlotOf(c.video, user); missing[slot] {
			delete(missing, slot)
			users = append(users, user)
		}
	}
	return users, nil
}

// door is a node's front door, for the clients of its region.
func (l lab) door(n *cluster.Node) likewisev1connect.ReactionServiceClient {
	return workload.Dial(l.World.Clients(n.Region()), n.Addr())
}

// like asks a node once, and has it judged. A repeat under the same name has one
// effect.
func (c *caller) like(ctx context.Context, n *cluster.Node, user string) error {
	token, err := c.World.Token(user)
	if err != nil {
		return err
	}
	return c.Ask(verify.WithToken(ctx, token), c.door(n), workload.Op{
		Kind: workload.Set, Key: workload.Key{Video: storage.VideoID(c.video), User: storage.UserID(user)},
		Desired: storage.Like, IdempotencyKey: user,
	})
}

// mustLike has users like the video, all at once, through some nodes in turn, and
// fails if one of them has no success within limit.
func (c *caller) mustLike(ctx context.Context, limit time.Duration, through []*cluster.Node, users []string) error {
	var all []func(context.Context) error
	for i, user := range users {
		turn := i
		all = append(all, func(ctx context.Context) error {
			return c.within(ctx, limit, user+" could like "+c.video, func(ctx context.Context) (bool, error) {
				turn++
				ctx, cancel := context.WithTimeout(ctx, limit)
				defer cancel()
				err := c.like(ctx, through[turn%len(through)], user)
				return err == nil, err
			})
		})
	}
	return c.together(ctx, all...)
}

var errTaken = errors.New("a write was taken that nobody could commit")

// refuses has a node refuse a write, and demands that it does so clearly: within
// the caller's deadline, and with the certainty that nothing was changed. For a
// while after a cut it may not be certain.
func (c *caller) refuses(ctx context.Context, n *cluster.Node) error {
	return c.refusesIn(ctx, 3*refuseWithin, n)
}

// refusesIn is refuses with another limit.
func (c *caller) refusesIn(ctx context.Context, limit time.Duration, n *cluster.Node) error {
	var taken error
	err := c.within(ctx, limit, n.Name()+" refused a write clearly", func(ctx context.Context) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, refuseWithin)
		defer cancel()
		user := c.user()
		err := c.like(ctx, n, user)
		if err == nil {
			taken = fmt.Errorf("%w: %s, by %s", errTaken, user, n.Name())
			return true, nil
		}
		if !refusedForNow(err) {
			return false, err
		}
		return true, nil
	})
	return errors.Join(err, taken)
}

// refusedForNow reports whether a node said that it changed nothing, and that another
// time it might: because of its database, or because others wait for that already.
func refusedForNow(err error) bool {
	later := connect.CodeOf(err) == connect.CodeUnavailable || connect.CodeOf(err) == connect.CodeResourceExhausted
	return connect.IsWireError(err) && later && workload.OutcomeOf(err) == workload.Failed
}

// counts asks a node for the counts of the video.
func (c *caller) counts(ctx context.Context, n *cluster.Node) (*likewisev1.Counts, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	reply, err := c.door(n).GetCounts(ctx, &likewisev1.GetCountsRequest{VideoId: c.video})
	if err != nil {
		return nil, fmt.Errorf("counts of %s at %s: %w", c.video, n.Name(), err)
	}
	return reply.GetCounts(), nil
}

// shown waits until nodes show at least n likes.
func (c *caller) shown(ctx context.Context, limit time.Duration, at []*cluster.Node, n int64) error {
	return c.each(ctx, at, func(ctx context.Context, node *cluster.Node) error {
		return c.within(ctx, limit, fmt.Sprintf("%s showed %d likes of %s", node.Name(), n, c.video), func(ctx context.Context) (bool, error) {
			counts, err := c.counts(ctx, node)
			return counts.GetLikes() >= n, err
		})
	})
}

// each does something for all of some nodes at once.
func (l lab) each(ctx context.Context, nodes []*cluster.Node, do func(context.Context, *cluster.Node) error) error {
	var all []func(context.Context) error
	for _, n := range nodes {
		all = append(all, func(ctx context.Context) error { return do(ctx, n) })
	}
	return l.together(ctx, all...)
}

// honest asks nodes that can have heard of nothing since a moment for counts, and
// demands that they say so: as of that moment at the latest, though not refused.
func (c *caller) honest(ctx context.Context, at []*cluster.Node, deafSince time.Time, likes int64) error {
	for _, n := range at {
		counts, err := c.counts(ctx, n)
		switch asOf := counts.GetAsOf().AsTime(); {
		case err != nil:
			return err
		case asOf.After(deafSince):
			return fmt.Errorf("%s says that its counts are as of %s after it could hear of nothing more", n.Name(), asOf.Sub(deafSince))
		case counts.GetLikes() < likes:
			return fmt.Errorf("%s shows %d likes; it has shown %d", n.Name(), counts.GetLikes(), likes)
		}
	}
	return nil
}

// young waits until nodes show counts that are no older than by default.
func (c *caller) young(ctx context.Context, limit time.Duration, at []*cluster.Node) error {
	const usually = 2 * time.Second
	return c.each(ctx, at, func(ctx context.Context, n *cluster.Node) error {
		return c.within(ctx, limit, n.Name()+" showed young counts", func(ctx context.Context) (bool, error) {
			counts, err := c.counts(ctx, n)
			return err == nil && time.Since(counts.GetAsOf().AsTime()) < usually, err
		})
	})
}

// copied waits until nodes show counts of their region's standby.
func (c *caller) copied(ctx context.Context, limit time.Duration, at []*cluster.Node) error {
	return c.each(ctx, at, func(ctx context.Context, n *cluster.Node) error {
		return c.within(ctx, limit, n.Name()+" showed counts of its region's standby", func(ctx context.Context) (bool, error) {
			counts, err := c.counts(ctx, n)
			return counts.GetSource() == likewisev1.CountSource_FOLLOWER, err
		})
	})
}

// sample returns one value of a node's metrics; zero if it has none of that name.
func (l lab) sample(ctx context.Context, n *cluster.Node, name string) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.OpsAddr()+"/metrics", http.NoBody)
	if err != nil {
		return 0, fmt.Errorf("metrics of %s: %w", n.Name(), err)
	}
	resp, err := l.World.Clients(n.Region()).Do(req)
	if err != nil {
		return 0, fmt.Errorf("metrics of %s: %w", n.Name(), err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, fmt.Errorf("metrics of %s: %w", n.Name(), err)
	}
	return valueOf(string(text), name)
}

func valueOf(text, name string) (value float64, err error) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			_, err = fmt.Sscan(rest, &value)
		}
	}
	return value, err
}

const readyNodes = `likewise_routing_nodes{state="ready"}`

// inEveryMap waits until every node knows n nodes as ready.
func (l lab) inEveryMap(ctx context.Context, limit time.Duration, at []*cluster.Node, n int) error {
	began := time.Now()
	for _, node := range slices.Clone(at) {
		what := fmt.Sprintf("%s knew %d nodes as ready", node.Name(), n)
		left := max(limit-time.Since(began), time.Millisecond)
		err := l.within(ctx, left, what, func(ctx context.Context) (bool, error) {
			ready, err := l.sample(ctx, node, readyNodes)
			return int(ready) == n, err
		})
		if err != nil {
			return fmt.Errorf("of %s: %w", limit, err)
		}
	}
	return nil
}
