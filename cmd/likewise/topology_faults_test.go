//go:build faults

package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTopologyOnPostgreSQL(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	ready := b.database(t, "eu,us,ap")
	topology := func(args ...string) []string {
		return append([]string{"topology", args[0], "--database-url", ready}, args[1:]...)
	}
	for _, step := range []struct {
		args   []string
		status int
		says   string
	}{
		{topology("plan"), statusOK, "There is nothing to do"},
		{topology("plan", "--regions", "eu,us,ap,sa"), statusOK, "-- 1 step, each of which can be repeated:"},
		{topology("plan", "--move-rows"), statusUsage, "--move-rows: on PostgreSQL"},
		{topology("apply", "--survive", "zone", "--yes"), statusUsage, "--survive: on PostgreSQL"},
		{topology("apply", "--regions", "eu,us,ap,sa"), statusUsage, "--yes: is missing on the command line, so nothing was changed"},
		{topology("plan", "--json"), statusOK, `"epoch": 1`},
		{topology("apply", "--regions", "eu,us,ap,sa", "--yes"), statusOK, "topology epoch 2: ap serves 64 slots, eu serves 64 slots, sa serves 64 slots, us serves 64 slots"},
		{topology("apply", "--regions", "eu,us,ap,sa", "--yes"), statusOK, "There is nothing to do"},
		{topology("apply", "--serve", "eu=0-255", "--yes", "--json"), statusOK, `"applied": true`},
		{topology("plan"), statusOK, "epoch 3: eu serves 256 slots"},
		{topology("apply", "--serve", "us=7", "--yes"), statusOK, "1 step applied; topology epoch 4: eu serves 255 slots, us serves 1 slot"},
		{[]string{"migrate", "--database-url", ready, "--regions", "eu,ap"}, statusUsage, `"likewise topology"`},
		{[]string{"migrate", "--database-url", ready, "--regions", "eu", "--dialect", "cockroach"}, statusUsage, "--dialect: the server is postgres"},
		{[]string{"migrate", "--database-url", ready, "--regions", "eu", "--survive", "zone"}, statusUsage, "--survive: on PostgreSQL"},
		{[]string{"topology", "plan", "--database-url", b.database(t, "")}, statusCannot, "likewise migrate --regions"},
	} {
		status, stdout, stderr := invoke(t, step.args...)
		require.Equal(t, step.status, status, "%v: %s", step.args, stderr)
		require.Contains(t, stdout+stderr, step.says)
	}
}
