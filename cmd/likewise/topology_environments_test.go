//go:build environments

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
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
		{[]string{"migrate", "--database-url", database, "--regions", "eu,mars"}, cli.StatusFailed, "--regions: no node of the cluster is in mars: SHOW REGIONS FROM CLUSTER lists only"},
		{[]string{"migrate", "--database-url", database, "--regions", "eu,us,ap", "--survive", "zone"}, cli.StatusOK, "epoch 1: ap, eu, us\n"},
		{[]string{"migrate", "--database-url", database, "--regions", "eu,us,ap"}, cli.StatusOK, "epoch 1: ap, eu, us\n"},
		{[]string{"migrate", "--database-url", database, "--regions", "eu,us,ap", "--survive", "region"}, cli.StatusUsage, "topology apply --survive region"},
		{topology("plan"), cli.StatusOK, "There is nothing to do"},
		{topology("plan", "--regions", "eu,mars"), cli.StatusFailed, "--regions: no node of the cluster is in mars"},
		{topology("apply", "--survive", "region", "--yes"), cli.StatusOK, "1 step applied"},
		{topology("apply", "--serve", "sa=0-63", "--yes"), cli.StatusOK, "64 slots are served by a region that does not store their rows"},
		{topology("plan", "--move-rows"), cli.StatusOK, "This rewrites slots, reactions"},
		{topology("apply", "--move-rows", "--yes"), cli.StatusOK, "Left to do: 7 steps. Run the command again when all nodes use epoch 3"},
		{topology("apply", "--move-rows", "--yes"), cli.StatusOK, "7 steps applied"},
		{topology("plan", "--move-rows"), cli.StatusOK, "There is nothing to do"},
	} {
		status, stdout, stderr := invoke(t, step.args...)
		require.Equal(t, step.status, status, "%v: %s", step.args, stderr)
		require.Contains(t, stdout+stderr, step.says)
	}
	require.Empty(t, gateway.Refusals())
}
