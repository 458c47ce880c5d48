package status

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/routing"
)

// R53: each fault of eu-2 or of the database is one problem. An intended change is none.
func TestProblems(t *testing.T) {
	t.Parallel()
	topology, err := routing.NewTopology(1, routing.Contiguous([]routing.Region{"eu"}))
	require.NoError(t, err)
	for name, c := range map[string]struct {
		stopped, left bool
		own, other    Health
		err           error
		db            Database
		want          string
	}{
		"healthy":             {other: Health{Follower: "up", CertificateDays: new(30.0)}, db: Database{ProjectionLag: 2}},
		"short follower lag":  {other: Health{Follower: "lagging", FollowerLag: new(3.0)}},
		"removed":             {stopped: true, left: true},
		"shut down in --join": {stopped: true, left: true, own: Health{SeedsMissing: 1}, want: "eu-2 has shut down"},
		"crashed":             {stopped: true, own: Health{SeedsMissing: 1}, want: "eu-2 is down, or cut off from eu-1"},
		"forgotten":           {own: Health{SeedsMissing: 1}, other: Health{SeedsMissing: 1}, want: "eu-1, eu-2: an address in --join has no node"},
		"unreachable":         {err: errors.New("timeout"), want: "eu-2 does not answer eu-1: timeout"},
		"outage":              {other: Health{Outage: 20, OutageError: "EOF", CallsFailing: 20, Follower: "lagging", FollowerLag: new(20.0)}, want: "eu-2: the database accepts no writes: EOF"},
		"failing calls":       {other: Health{CallsFailing: 4}, want: "eu-2: calls keep failing"},
		"other database":      {other: Health{TopologyConflicts: 1, PrimaryServer: "db", PrimaryIdentity: "7"}, want: "eu-2: writes go to db (identity 7), but other nodes use another primary"},
		"long follower lag":   {other: Health{Follower: "lagging", FollowerLag: new(20.0)}, want: "eu-2: the follower lags"},
		"promoted follower":   {other: Health{Follower: "promoted"}, want: "eu-2: the follower is unusable (promoted)"},
		"certificate":         {other: Health{CertificateDays: new(-1.0)}, want: "eu-2: a certificate has less than two weeks left, or is missing"},
		"retention":           {other: Health{RetentionLag: 4000}, want: "eu-2: retention is over an hour behind"},
		"erasure":             {db: Database{ErasureLag: 25 * 3600}, want: "an erasure has been pending for 25h0m0s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := []routing.Node{{Name: "eu-1", Region: "eu", State: routing.Ready}, {Name: "eu-2", Region: "eu", State: routing.Ready, Left: c.left}}
			if c.stopped {
				nodes[1].State = routing.Dead
			}
			report := New("eu-1", routing.NewMap(topology, nodes), []Answer{{Health: &c.own}, {Health: &c.other, Err: c.err}}, c.db)
			var found string
			for _, problem := range report.Problems {
				found += problem.What
			}
			require.Equal(t, c.want, found)
		})
	}
}
