package sqlstore_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func TestKnownRegionsIncludesRemovedRegions(t *testing.T) {
	t.Parallel()
	s := storagetest.Open(t, storagetest.URL(t))
	requireKnown(t, s, "ap", "eu", "us")
	for _, regions := range [][]string{{"sa", "us"}, {"us"}} {
		topology, err := s.Topology(t.Context())
		require.NoError(t, err)
		served := schema.Rebalance(topology.Regions, regions)
		require.NoError(t, s.Apply(t.Context(), planFor(t, s, schema.Target{Served: served}), &progressRecorder{}))
		requireKnown(t, s, "ap", "eu", "sa", "us")
	}
}

func requireKnown(t *testing.T, s *sqlstore.Store, want ...string) {
	t.Helper()
	known, err := s.KnownRegions(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, known)
}

func TestKnownRegionsFailsOnEmptyDatabase(t *testing.T) {
	t.Parallel()
	s := storagetest.Open(t, storagetest.EmptyURL(t))
	_, err := s.KnownRegions(t.Context())
	require.Error(t, err)
}

// R42, R45: each read of the topology also reloads the placement of rows.
func TestTopologyReloadsPlacement(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	requireKnown(t, s, "ap", "eu", "us")
	for range 2 {
		before := len(e.Sent())
		_, err := s.Topology(t.Context())
		require.NoError(t, err)
		require.Contains(t, strings.Join(e.Sent()[before:], "\n"), "FROM public.placements")
	}
}
