package e2e

import (
	"context"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/storage"
)

// followWithin is the promise: how soon every node goes by a topology that was
// applied.
const followWithin = 10 * time.Second

// testTopology gives all slots of eu to us while people write to them. It is the
// last that is done to a deployment: homeOf goes by the first topology.
func (d *deployment) testTopology(t *testing.T) {
	p := newPeople(t, d)
	keys := append(d.keysAt("eu-1", "moving", 3), d.keysAt("eu-2", "moving", 3)...)
	stop := p.write(t.Context(), keys)
	defer stop()
	p.acknowledged(t, 50, "before the topology changes")

	d.apply(t, "--serve", "us=0-84")
	d.requireEpoch(t, 2)
	p.acknowledged(t, 50, "by the new topology")
	stop()
	d.requireServedBy(t, p, keys, "us")

	var served wave
	for _, n := range d.Nodes() {
		if n.Region() == "eu" {
			served = append(served, n)
		}
	}
	served.each(t, (*cluster.Node).Restart) // a region that serves no slot is a front door
	d.awaitHealth(t)
	d.requireEpoch(t, 2)
	d.requireServedBy(t, p, keys, "us")

	ops := p.history(t)
	require.Equal(t, len(ops), count(ops, succeeded), "a write failed because the topology changed")
	d.requireRight(t, ops)
}

// write sets each key again and again from two front doors, until the returned
// function is called.
func (p *people) write(ctx context.Context, keys []workload.Key) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var writers sync.WaitGroup
	doors := p.d.Nodes()
	for i := range 2 * len(keys) {
		writers.Go(func() {
			for round := i; ctx.Err() == nil; round++ {
				op := set(keys[i%len(keys)], storage.Reaction(round%3))
				op.Client = i
				p.do(context.WithoutCancel(ctx), doors[round%len(doors)], op) // what was begun is told
			}
		})
	}
	return func() {
		cancel()
		writers.Wait()
	}
}

// acknowledged waits until n more operations were acknowledged.
func (p *people) acknowledged(t *testing.T, n int, while string) {
	t.Helper()
	told := func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return count(p.ops, succeeded)
	}
	before := told()
	eventually(t, "writes are acknowledged "+while, func() bool { return told() >= before+n })
}

// apply changes the topology from the command line, and tells no node of it.
func (d *deployment) apply(t *testing.T, change ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	args := append([]string{"topology", "apply", "--database-url", d.url, "--yes"}, change...)
	out, err := exec.CommandContext(ctx, binary(t), args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// requireEpoch waits until every node goes by an epoch.
func (d *deployment) requireEpoch(t *testing.T, epoch float64) {
	t.Helper()
	began := time.Now()
	for _, n := range d.Nodes() {
		require.Eventually(t, func() bool {
			return d.metric(t.Context(), n, "likewise_routing_topology_epoch") == epoch
		}, max(followWithin-time.Since(began), time.Second), 50*time.Millisecond, "%s goes by epoch %v", n.Name(), epoch)
	}
	t.Logf("all nodes went by epoch %v after %s", epoch, time.Since(began).Round(time.Millisecond))
}

// requireServedBy writes through every front door, and demands that nodes of one
// region commit all of it.
func (d *deployment) requireServedBy(t *testing.T, p *people, keys []workload.Key, region string) {
	t.Helper()
	before := d.committed(t)
	made := 0
	for i, n := range d.Nodes() {
		for _, key := range keys {
			op := p.do(t.Context(), n, set(key, storage.Reaction(1+i%2)))
			require.True(t, succeeded(op), op.String())
			if changed(op) {
				made++
			}
		}
	}
	require.Positive(t, made)
	after := d.committed(t)
	for name := range after {
		want := 0
		if name == region {
			want = made
		}
		require.InDelta(t, want, after[name]-before[name], 0, "%s committed what it should not, or not what it should", name)
	}
}

// committed returns how many changes the nodes of each region have committed.
func (d *deployment) committed(t *testing.T) map[string]float64 {
	t.Helper()
	sums := make(map[string]float64)
	for _, n := range d.Nodes() {
		value := d.metric(t.Context(), n, `likewise_storage_writes_total{outcome="changed"}`)
		require.GreaterOrEqual(t, value, 0.0)
		sums[n.Region()] += value
	}
	return sums
}

// wave are nodes to which the same happens at once.
type wave []*cluster.Node

func (w wave) each(t *testing.T, do func(*cluster.Node, context.Context) error) {
	t.Helper()
	g, ctx := errgroup.WithContext(t.Context())
	for _, n := range w {
		g.Go(func() error { return do(n, ctx) })
	}
	require.NoError(t, g.Wait())
}
