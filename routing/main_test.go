package routing

import (
	"testing"

	"github.com/stretchr/testify/require"

	_ "likewise/e2e/harness/fixedseed"
)

func threeRegions(tb testing.TB) Topology {
	tb.Helper()
	topology, err := NewTopology(1, Contiguous([]Region{"a", "b", "c"}))
	require.NoError(tb, err)
	return topology
}
