package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/e2e/check"
	"likewise/e2e/suite"
	"likewise/routing"
	"likewise/storage"
)

// lab is a stage, with what the scenarios of this package ask of its world.
type lab struct{ *suite.Stage }

// on makes a scenario's Run of a function on a lab.
func on(run func(context.Context, lab) error) func(context.Context, *suite.Stage) error {
	return func(ctx context.Context, s *suite.Stage) error { return run(ctx, lab{s}) }
}

// during injects a fault, and returns after d or with what went wrong in the
// meantime: each of whiles is called once the fault is there, all at once. The
// fault is healed then.
func (l lab) during(ctx context.Context, f suite.Fault, d time.Duration, whiles ...func(context.Context) error) error {
	injected, err := l.Fault(ctx, f)
	if err != nil {
		return err
	}
	err = l.together(ctx, append(whiles, func(ctx context.Context) error { return l.Let(ctx, d) })...)
	return errors.Join(err, injected.Heal(ctx))
}

// together runs functions at once, all to their end.
func (lab) together(ctx context.Context, all ...func(context.Context) error) error {
	errs := make(chan error, len(all))
	for _, one := range all {
		go func() { errs <- one(ctx) }()
	}
	var failed []error
	for range all {
		failed = append(failed, <-errs)
	}
	return errors.Join(failed...)
}

// within waits until something is so, and fails if that takes longer than limit.
// What completes "it was waited in vain until …".
func (l lab) within(ctx context.Context, limit time.Duration, what string, is func(context.Context) (bool, error)) error {
	limit = l.Patience(limit)
	late := fmt.Errorf("it took longer than %s until %s", limit, what)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, late)
	defer cancel()
	return l.Until(ctx, what, is)
}

// pick leaves it to chance which of some.
func pick[T any](l lab, some []T) T { return some[l.Rand.IntN(len(some))] }

// anyNode leaves it to chance which node.
func (l lab) anyNode() *cluster.Node { return pick(l, l.World.Nodes()) }

// nodesOf returns the nodes of a region.
func (l lab) nodesOf(region string) []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(l.World.Nodes()), func(n *cluster.Node) bool { return n.Region() != region })
}

// others returns all nodes but some.
func (l lab) others(but ...*cluster.Node) []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(l.World.Nodes()), func(n *cluster.Node) bool { return slices.Contains(but, n) })
}

// elsewhere returns the nodes of all regions but one.
func (l lab) elsewhere(region string) []*cluster.Node { return l.others(l.nodesOf(region)...) }

// primaryRegion is where the database that is written stands.
const primaryRegion = "eu"

// far leaves it to chance which of the regions without the database.
func (l lab) far() string {
	return pick(l, slices.DeleteFunc(slices.Clone(l.World.Regions()), func(r string) bool { return r == primaryRegion }))
}

// healthy returns the map that all nodes have when all of them are ready.
func (l lab) healthy(ctx context.Context) (*routing.Map, error) {
	stored, err := l.World.Store().Topology(ctx)
	if err != nil {
		return nil, err
	}
	topology, err := routing.NewTopology(stored.Epoch, regionsOf(stored.Regions))
	if err != nil {
		return nil, err
	}
	var nodes []routing.Node
	for _, n := range l.World.Nodes() {
		nodes = append(nodes, routing.Node{Name: n.Name(), Region: routing.Region(n.Region()), State: routing.Ready})
	}
	return routing.NewMap(topology, nodes), nil
}

func regionsOf(names storage.SlotRegions) [routing.Slots]routing.Region {
	var regions [routing.Slots]routing.Region
	for slot, name := range names {
		regions[slot] = routing.Region(name)
	}
	return regions
}

// homes returns what tells whether an operation is on a key whose home node is one of
// some: those that a fault of these nodes hits.
func (l lab) homes(ctx context.Context, some ...*cluster.Node) (func(check.OpSample) bool, error) {
	m, err := l.healthy(ctx)
	if err != nil {
		return nil, err
	}
	return func(b check.OpSample) bool {
		home, ok := m.HomeNode(routing.SlotOf(string(b.Key.Video), string(b.Key.User)))
		return ok && slices.ContainsFunc(some, func(n *cluster.Node) bool { return n.Name() == home.Name })
	}, nil
}
