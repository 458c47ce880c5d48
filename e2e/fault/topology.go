package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/e2e/suite"
	"likewise/storage"
	"likewise/storage/schema"
)

// followWithin is the promise: how soon every node goes by a topology that was
// applied.
const followWithin = 10 * time.Second

const epochOf = "likewise_routing_topology_epoch"

// silent is told what an operator would watch.
type silent struct{}

func (silent) Waiting(string)    {}
func (silent) Begin(schema.Step) {}

// apply changes who serves a slot, as an operator does, and returns the epoch from
// which that is so. No node is told.
func (l lab) apply(ctx context.Context, change func(slot int, home string) string) (epoch int64, err error) {
	store := l.World.Store()
	layout, err := store.Layout(ctx)
	if err != nil {
		return 0, err
	}
	wanted := layout.Served
	for slot, home := range layout.Served {
		wanted[slot] = change(slot, home)
	}
	plan, err := layout.Plan(schema.Target{Served: wanted})
	if err != nil {
		return 0, err
	}
	if err := store.Apply(ctx, plan, silent{}); err != nil {
		return 0, err
	}
	after, err := store.Topology(ctx)
	return after.Epoch, err
}

var errNotApplied = errors.New("the topology has the same epoch as before")

// reserved has slots served by others than before, until everything is as it was.
// Its Inject returns when some nodes go by that, its Heal when all do.
func (l lab) reserved(name string, heardBy []*cluster.Node, change func(slot int, home string) string) suite.Fault {
	var was, is int64
	var before storage.SlotRegions
	return suite.Fault{
		Name: name,
		Inject: func(ctx context.Context) (err error) {
			stored, err := l.World.Store().Topology(ctx)
			if err != nil {
				return err
			}
			before, was = stored.Regions, stored.Epoch
			if is, err = l.apply(ctx, change); err != nil {
				return err
			}
			return l.goBy(ctx, followWithin, heardBy, is)
		},
		Proof: func(context.Context) (string, error) {
			if is <= was {
				return "", errNotApplied
			}
			return fmt.Sprintf("%d nodes went by epoch %d", len(heardBy), is), nil
		},
		Heal: func(ctx context.Context) error {
			if was == 0 {
				return nil // nothing was read, and so nothing was changed
			}
			epoch, err := l.apply(ctx, func(slot int, _ string) string { return before[slot] })
			if err != nil {
				return err
			}
			return l.goBy(ctx, followWithin, l.World.Nodes(), epoch)
		},
	}
}

// goBy waits until nodes go by an epoch.
func (l lab) goBy(ctx context.Context, limit time.Duration, nodes []*cluster.Node, epoch int64) error {
	began := time.Now()
	for _, n := range nodes {
		what := fmt.Sprintf("%s went by epoch %d", n.Name(), epoch)
		err := l.within(ctx, max(limit-time.Since(began), time.Millisecond), what, func(ctx context.Context) (bool, error) {
			has, err := l.sample(ctx, n, epochOf)
			return int64(has) >= epoch, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// olderTopology applies a topology while a node sleeps. When it goes on, it goes
// by one that nobody else goes by any more.
func olderTopology(ctx context.Context, l lab) error {
	sleeper := pick(l, l.elsewhere(primaryRegion))
	awake := l.others(sleeper)
	asleep, err := l.stopped(ctx, sleeper)
	if err != nil {
		return err
	}
	sleeping, err := l.Fault(ctx, asleep)
	if err != nil {
		return err
	}
	// Some of every region's, so that every node's homes change.
	next := successors(l.World.Regions())
	moved, err := l.Fault(ctx, l.reserved("slots change hands meanwhile", awake, func(slot int, home string) string {
		if slot%10 == 0 {
			return next[home]
		}
		return home
	}))
	if err != nil {
		return err
	}
	newer, err := l.sample(ctx, awake[0], epochOf)
	if err != nil {
		return err
	}
	if err := sleeping.Heal(ctx); err != nil {
		return err
	}
	c := l.caller("moved")
	var users []string
	for range 20 {
		users = append(users, c.user())
	}
	err = l.together(ctx,
		func(ctx context.Context) error {
			return c.mustLike(ctx, soon, []*cluster.Node{sleeper}, users)
		},
		func(ctx context.Context) error {
			return l.goBy(ctx, followWithin, []*cluster.Node{sleeper}, int64(newer))
		})
	return errors.Join(err, moved.Heal(ctx))
}

// successors gives each region another one.
func successors(regions []string) map[string]string {
	next := make(map[string]string, len(regions))
	for i, region := range regions {
		next[region] = regions[(i+1)%len(regions)]
	}
	return next
}
