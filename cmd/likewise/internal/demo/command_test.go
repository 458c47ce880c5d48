package demo

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cockroach"
)

func TestCockroachOptionsCoverEveryRegion(t *testing.T) {
	t.Parallel()
	c := Command{Regions: []string{"eu", "us"}, CockroachBin: "/opt/cockroach", CockroachNodes: 3}
	require.Equal(t, cockroach.Options{Binary: "/opt/cockroach", Regions: []string{"eu", "us"}, NodesPerRegion: 3}, c.cockroachOptions())

	c = Command{CockroachBin: "/opt/cockroach", CockroachGlobal: true}
	require.Equal(t, cockroach.Options{Binary: "/opt/cockroach", Global: true}, c.cockroachOptions())
	require.Equal(t, cockroach.GlobalRegions(), c.regions())
}
