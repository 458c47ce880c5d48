//go:build faults

package commands

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
)

func TestServeExplainsBadDatabaseInOneLine(t *testing.T) {
	t.Parallel()

	f := newFixtures(t)
	empty, ready := f.database(t, ""), f.database(t, "eu,us")
	address := strings.TrimPrefix(changeURL(t, ready, func(u *url.URL) { *u = url.URL{Host: u.Host} }), "//")
	unreachable := changeURL(t, ready, func(u *url.URL) { u.Host = "127.0.0.1:1" })
	wrongPassword := changeURL(t, ready, func(u *url.URL) { u.User = url.UserPassword(u.User.Username(), "wrong-word") })
	missing := changeURL(t, ready, func(u *url.URL) { u.Path = "/bad_missing" })
	wantsTLS := changeURL(t, ready, func(u *url.URL) { u.RawQuery = "sslmode=require" })
	noCreate := createRole(t, "bad_nocreate", empty)
	noRead := createRole(t, "bad_noread", ready)
	noWrite := createRole(t, "bad_nowrite", ready,
		"GRANT USAGE ON SCHEMA likewise TO bad_nowrite; GRANT SELECT ON ALL TABLES IN SCHEMA likewise TO bad_nowrite")
	full := createRole(t, "bad_full", ready, "ALTER ROLE bad_full CONNECTION LIMIT 0")
	standby := changeURL(t, ready, func(u *url.URL) { u.RawQuery = "sslmode=disable&default_transaction_read_only=on" })

	tests := map[string]badStart{
		"unreachable":                      {f.singleNode(unreachable), statusFailed, []string{"--database-url: ", "127.0.0.1:1", "start it, or correct host and port"}},
		"a wrong password":                 {f.singleNode(wrongPassword), statusFailed, []string{"--database-url: ", address, "correct user and password"}},
		"a database that does not exist":   {f.singleNode(missing), statusFailed, []string{"--database-url: ", `CREATE DATABASE "bad_missing"`}},
		"TLS where there is none":          {f.singleNode(wantsTLS), statusFailed, []string{"--database-url: ", "sslmode"}},
		"no right to make tables":          {f.singleNode(noCreate), statusFailed, []string{"--database-url: ", "GRANT CREATE ON DATABASE"}},
		"migrate without that right":       {[]string{"migrate", "--database-url", noCreate, "--regions", "eu"}, statusFailed, []string{"--database-url: ", "GRANT CREATE ON DATABASE"}},
		"no right to write":                {f.clusterNode("eu-1", noWrite), statusFailed, []string{"--database-url: ", "GRANT INSERT ON likewise.audits", "TO bad_nowrite;"}},
		"no connection left":               {f.clusterNode("eu-1", full), statusFailed, []string{"--database-url: ", "max_connections"}},
		"a read-only database":             {f.singleNode(standby), statusFailed, []string{"--database-url: ", "name the primary"}},
		"max-stale below default max-age":  {f.singleNode(f.database(t, ""), "--counts-max-stale", "1500ms"), statusUsage, []string{"--counts-max-stale: want at least --counts-max-age (2s), have 1.5s"}},
		"a follower without rights":        {f.clusterNode("eu-1", ready, "--follower-url", keyValue(t, noRead)), statusFailed, []string{"--follower-url: ", `TO "bad_noread"`}},
		"not migrated":                     {f.clusterNode("eu-1", empty), statusFailed, []string{"--database-url: ", "likewise migrate"}},
		"migrated for more than one alone": {f.singleNode(ready), statusUsage, []string{"--region: ", "serves the regions eu, us", "--join"}},
		"migrate it for others":            {[]string{"migrate", "--database-url", ready, "--regions", "eu"}, statusUsage, []string{"--regions: ", "eu, us", "name those"}},
		"verify without a database":        {[]string{"verify", "cat", "--addr", "127.0.0.1:1", "--database-url", unreachable}, statusFailed, []string{"--database-url: ", "start it"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tt.check(t)
		})
	}
}

// The serving node stays in the cluster, and the new node exits with an error.
func TestServeExplainsConflictWithCluster(t *testing.T) {
	t.Parallel()

	f := newFixtures(t)
	ready, other := f.database(t, "eu,us"), f.database(t, "us,eu")

	n := startNode(t, f.clusterNode("eu-1", ready))
	wait.Until(t, "the node is admitted", func() bool { return strings.Contains(n.log.String(), `"msg":"admitted to the cluster"`) })
	join := n.gossip

	t.Run("newcomers", func(t *testing.T) {
		for name, tt := range map[string]badStart{
			"a name that is taken":       {f.clusterNode("eu-1", ready, "--join", join), statusFailed, []string{"--name: ", `"eu-1"`, "stop the other node"}},
			"another gossip key":         {f.clusterNode("eu-2", ready, "--join", join, "--gossip-key", otherGossipKey), statusFailed, []string{"--gossip-key: ", join, "same --gossip-key"}},
			"a topology of another kind": {f.clusterNode("eu-2", other, "--join", join), statusFailed, []string{"--database-url: ", `"eu-1"`, "same database"}},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				tt.checkLast(t)
			})
		}
	})

	require.Equal(t, statusOK, n.stop())
}

// keyValue writes an address as key=value.
func keyValue(t *testing.T, address string) string {
	t.Helper()
	u, err := url.Parse(address)
	require.NoError(t, err)
	password, _ := u.User.Password()
	return fmt.Sprintf("host=%s port=%s user=%s password=%s dbname=%s sslmode=disable",
		u.Hostname(), u.Port(), u.User.Username(), password, strings.TrimPrefix(u.Path, "/"))
}

// checkLast is for a node that has begun to serve, and to log.
func (s badStart) checkLast(t *testing.T) {
	t.Helper()
	stderr := s.run(t)
	require.Equal(t, 1, strings.Count("\n"+stderr, "\nlikewise: "), stderr)
}
