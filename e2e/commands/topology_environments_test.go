//go:build environments

package commands

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/storage/storagetest"
)

// The server only speaks as CockroachDB does; see package fakecockroach.
func TestTopologyInTheDialectOfCockroachDB(t *testing.T) {
	t.Parallel()
	at := storagetest.EmptyURL(t)
	gateway, err := fakecockroach.New(t.Context(), at, fakecockroach.Options{Regions: []string{"eu", "us", "ap", "sa"}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, gateway.Close()) })
	database := gateway.URL(storagetest.Conn(t, at).Config().Database)
	topology := func(args ...string) []string {
		return append([]string{"topology", args[0], "--database-url", database}, args[1:]...)
	}
	for _, step := range []struct {
		args   []string
		status int
		says   string
	}{
		{[]string{"migrate", "--database-url", database, "--regions", "eu,mars"}, statusFailed, "--regions: no node of the cluster is in mars: SHOW REGIONS FROM CLUSTER lists only"},
		{[]string{"migrate", "--database-url", database, "--regions", "eu,us,ap", "--survive", "zone"}, statusOK, "epoch 1: ap, eu, us\n"},
		{[]string{"migrate", "--database-url", database, "--regions", "eu,us,ap"}, statusOK, "epoch 1: ap, eu, us\n"},
		{[]string{"migrate", "--database-url", database, "--regions", "eu,us,ap", "--survive", "region"}, statusUsage, "topology apply --survive region"},
		{newFixtures(t).clusterNode("eu-1", database, "--region", "mars"), statusUsage, "serves the regions ap, eu, us, not mars"},
		{topology("plan"), statusOK, "There is nothing to do"},
		{topology("plan", "--regions", "eu,mars"), statusFailed, "--regions: no node of the cluster is in mars"},
		{topology("apply", "--survive", "region", "--yes"), statusOK, "1 step applied"},
		{topology("apply", "--serve", "sa=0-63", "--yes"), statusOK, "64 slots are served by a region that does not store their rows"},
		{topology("plan", "--move-rows"), statusOK, "This rewrites slots, reactions"},
		{topology("apply", "--move-rows", "--yes"), statusOK, "Left to do: 8 steps. Run the command again when all nodes use epoch 3"},
		{topology("apply", "--move-rows", "--yes"), statusOK, "8 steps applied"},
		{topology("plan", "--move-rows"), statusOK, "There is nothing to do"},
	} {
		requireOutput(t, step.status, regexp.QuoteMeta(step.says), step.args...)
	}
	require.Empty(t, gateway.Refusals())
}
