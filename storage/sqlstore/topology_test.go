package sqlstore_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// progressRecorder records the progress that Apply reports.
type progressRecorder struct {
	mu      sync.Mutex
	steps   []string // guarded by mu
	waiting []string // guarded by mu
}

func (p *progressRecorder) Waiting(changes string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = append(p.waiting, changes)
}

func (p *progressRecorder) Begin(step schema.Step) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.steps = append(p.steps, step.SQL)
}

func planFor(t *testing.T, s *sqlstore.Store, want schema.Target) schema.Plan {
	t.Helper()
	layout, err := s.Schema.Layout(t.Context())
	require.NoError(t, err)
	plan, err := layout.Plan(want)
	require.NoError(t, err)
	return plan
}

func TestApplyIncrementsEpochAndRejectsStalePlan(t *testing.T) {
	t.Parallel()
	at := storagetest.URL(t)
	s := storagetest.Open(t, at)
	before, err := s.Schema.Topology(t.Context())
	require.NoError(t, err)
	eu := schema.Target{Served: schema.Rebalance(before.Regions, []string{"eu"})}
	us := schema.Target{Served: schema.Rebalance(before.Regions, []string{"us"})}
	first, second := planFor(t, s, eu), planFor(t, s, us)
	require.Len(t, first.Steps, 1)

	require.NoError(t, s.Schema.Apply(t.Context(), first, &progressRecorder{}))
	require.ErrorIs(t, s.Schema.Apply(t.Context(), second, &progressRecorder{}), schema.ErrTopologyChanged)
	require.ErrorIs(t, s.Schema.Apply(t.Context(), first, &progressRecorder{}), schema.ErrTopologyChanged, "the plan was already applied")
	after, err := s.Schema.Topology(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2, after.Epoch)
	require.Equal(t, eu.Served, after.Regions)
	require.Equal(t, before.Origin, after.Origin)

	require.NoError(t, s.Schema.Apply(t.Context(), planFor(t, s, us), &progressRecorder{}))
	require.Empty(t, planFor(t, s, us).Steps)
	require.NoError(t, s.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()}), "a migration leaves the topology as it is")
	after, err = s.Schema.Topology(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, after.Epoch)
	require.Equal(t, us.Served, after.Regions)
}

func TestConcurrentApplyHasOneWinner(t *testing.T) {
	t.Parallel()
	at := storagetest.URL(t)
	s := storagetest.Open(t, at)
	targets := []schema.Target{{Served: storagetest.HomesOf("eu")}, {Served: storagetest.HomesOf("us")}, {Served: storagetest.HomesOf("ap", "us")}, {Served: storagetest.HomesOf("us", "ap")}}
	var plans []schema.Plan
	for _, want := range targets {
		plans = append(plans, planFor(t, s, want))
	}
	var won sync.Map
	g, ctx := errgroup.WithContext(t.Context())
	for i, plan := range plans {
		g.Go(func() error {
			if err := s.Schema.Apply(ctx, plan, &progressRecorder{}); err == nil {
				won.Store(i, true)
			}
			return nil
		})
	}
	require.NoError(t, g.Wait())
	topology, err := s.Schema.Topology(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2, topology.Epoch)
	winners := 0
	for i, want := range targets {
		if _, ok := won.Load(i); ok {
			winners++
			require.Equal(t, want.Served, topology.Regions)
		}
	}
	require.Equal(t, 1, winners)
}

func TestKnownRegionsIncludesRemovedRegions(t *testing.T) {
	t.Parallel()
	s := storagetest.Open(t, storagetest.URL(t))
	requireKnown(t, s, "ap", "eu", "us")
	for _, regions := range [][]string{{"sa", "us"}, {"us"}} {
		topology, err := s.Schema.Topology(t.Context())
		require.NoError(t, err)
		served := schema.Rebalance(topology.Regions, regions)
		require.NoError(t, s.Schema.Apply(t.Context(), planFor(t, s, schema.Target{Served: served}), &progressRecorder{}))
		requireKnown(t, s, "ap", "eu", "sa", "us")
	}
}

func requireKnown(t *testing.T, s *sqlstore.Store, want ...string) {
	t.Helper()
	known, err := s.KnownRegions(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, known)
}
