package sqlstore_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// progressRecorder records the progress that Apply reports.
type progressRecorder struct {
	steps, waiting []string
	onWait         func() // may be nil
}

func (p *progressRecorder) Waiting(changes string) {
	p.waiting = append(p.waiting, changes)
	if p.onWait != nil {
		p.onWait()
	}
}

func (p *progressRecorder) Begin(step schema.Step) { p.steps = append(p.steps, step.SQL) }

func apply(t *testing.T, s *sqlstore.Store, plan schema.Plan) error {
	return s.Schema.Apply(t.Context(), plan, &progressRecorder{})
}

func planFor(t *testing.T, s *sqlstore.Store, want schema.Target) schema.Plan {
	t.Helper()
	layout := readLayout(t, s)
	plan, err := layout.Plan(want)
	require.NoError(t, err)
	return plan
}

func TestApplyIncrementsEpochAndRejectsStalePlan(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	before := readTopology(t, s)
	eu := schema.Target{Served: schema.Rebalance(before.Regions, []string{"eu"})}
	us := schema.Target{Served: schema.Rebalance(before.Regions, []string{"us"})}
	first, second := planFor(t, s, eu), planFor(t, s, us)
	require.Len(t, first.Steps, 1)

	require.NoError(t, apply(t, s, first))
	require.ErrorIs(t, apply(t, s, second), schema.ErrTopologyChanged)
	require.ErrorIs(t, apply(t, s, first), schema.ErrTopologyChanged, "the plan was already applied")
	after := readTopology(t, s)
	require.EqualValues(t, 2, after.Epoch)
	require.Equal(t, eu.Served, after.Regions)
	require.Equal(t, before.Origin, after.Origin)

	require.NoError(t, apply(t, s, planFor(t, s, us)))
	require.Empty(t, planFor(t, s, us).Steps)
	require.NoError(t, migrate(t, s), "a migration leaves the topology as it is")
	after = readTopology(t, s)
	require.EqualValues(t, 3, after.Epoch)
	require.Equal(t, us.Served, after.Regions)
}

func TestConcurrentApplyHasOneWinner(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	targets := []schema.Target{{Served: storagetest.HomesOf("eu")}, {Served: storagetest.HomesOf("us")}, {Served: storagetest.HomesOf("ap", "us")}, {Served: storagetest.HomesOf("us", "ap")}}
	var plans []schema.Plan
	for _, want := range targets {
		plans = append(plans, planFor(t, s, want))
	}
	winners := make(chan schema.Target, len(plans))
	var operators sync.WaitGroup
	for i, plan := range plans {
		operators.Go(func() {
			if err := apply(t, s, plan); err == nil {
				winners <- targets[i]
			}
		})
	}
	operators.Wait()

	topology := readTopology(t, s)
	require.EqualValues(t, 2, topology.Epoch)
	require.Len(t, winners, 1)
	require.Equal(t, (<-winners).Served, topology.Regions)
}

func TestKnownRegionsIncludesRemovedRegions(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	requireKnown(t, s, "ap", "eu", "us")
	for _, regions := range [][]string{{"sa", "us"}, {"us"}} {
		topology := readTopology(t, s)
		served := schema.Rebalance(topology.Regions, regions)
		require.NoError(t, apply(t, s, planFor(t, s, schema.Target{Served: served})))
		requireKnown(t, s, "ap", "eu", "sa", "us")
	}
}

func requireKnown(t *testing.T, s *sqlstore.Store, want ...string) {
	t.Helper()
	known, err := s.KnownRegions(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, known)
}
