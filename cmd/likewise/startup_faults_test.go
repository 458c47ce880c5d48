//go:build faults

package main

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

func TestServeExplainsBadDatabaseInOneLine(t *testing.T) {
	t.Parallel()

	b := newFixtures(t)
	empty, ready, other := b.database(t, ""), b.database(t, "eu,us"), b.database(t, "ap")
	for _, address := range []string{empty, ready} {
		_, err := storagetest.Conn(t, address).Exec(t.Context(), "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
		require.NoError(t, err)
	}
	address := strings.TrimPrefix(with(t, ready, func(u *url.URL) { *u = url.URL{Host: u.Host} }), "//")
	nobody := with(t, ready, func(u *url.URL) { u.Host = "127.0.0.1:1" })
	wrongPassword := with(t, ready, func(u *url.URL) { u.User = url.UserPassword(u.User.Username(), "wrong-word") })
	missing := with(t, ready, func(u *url.URL) { u.Path = "/bad_missing" })
	wantsTLS := with(t, ready, func(u *url.URL) { u.RawQuery = "sslmode=require" })
	noConnect := role(t, "bad_noconnect", other, "REVOKE CONNECT ON DATABASE "+storagetest.Conn(t, other).Config().Database+" FROM PUBLIC")
	noCreate := role(t, "bad_nocreate", empty)
	noRead := role(t, "bad_noread", ready)
	noWrite := role(t, "bad_nowrite", ready, "GRANT SELECT ON ALL TABLES IN SCHEMA public TO bad_nowrite")
	full := role(t, "bad_full", ready, "ALTER ROLE bad_full CONNECTION LIMIT 0")
	standby := with(t, ready, func(u *url.URL) { u.RawQuery = "sslmode=disable&default_transaction_read_only=on" })

	tests := map[string]badStart{
		"unreachable":                      {b.alone(nobody), cli.StatusFailed, []string{"--database-url: ", "127.0.0.1:1", "start it, or correct host and port"}},
		"a wrong password":                 {b.alone(wrongPassword), cli.StatusFailed, []string{"--database-url: ", address, "correct user and password"}},
		"a database that does not exist":   {b.alone(missing), cli.StatusFailed, []string{"--database-url: ", `CREATE DATABASE "bad_missing"`}},
		"TLS where there is none":          {b.alone(wantsTLS), cli.StatusFailed, []string{"--database-url: ", "sslmode"}},
		"no right to connect":              {b.among("eu-1", noConnect), cli.StatusFailed, []string{"--database-url: ", "permission denied for database", "CONNECT"}},
		"no right to make tables":          {b.alone(noCreate), cli.StatusFailed, []string{"--database-url: ", "CREATE on the schema"}},
		"migrate without that right":       {[]string{"migrate", "--database-url", noCreate, "--regions", "eu"}, cli.StatusFailed, []string{"--database-url: ", "CREATE on the schema"}},
		"no right to read":                 {b.among("eu-1", noRead), cli.StatusFailed, []string{"--database-url: ", `TO "bad_noread"`}},
		"no right to write":                {b.among("eu-1", noWrite), cli.StatusFailed, []string{"--database-url: ", "INSERT on changes", `TO "bad_nowrite"`}},
		"no connection left":               {b.among("eu-1", full), cli.StatusFailed, []string{"--database-url: ", "max_connections"}},
		"one that takes no writes":         {b.alone(standby), cli.StatusFailed, []string{"--database-url: ", "name the primary"}},
		"a reader that is not let in":      {b.among("eu-1", ready, "--read-url", full), cli.StatusFailed, []string{"--read-url: ", "max_connections"}},
		"a reader without rights":          {b.among("eu-1", ready, "--read-url", noRead), cli.StatusFailed, []string{"--read-url: ", `"bad_noread"`, "migrate --roles"}},
		"stale before it ages, by default": {b.alone(b.database(t, ""), "--counts-max-stale", "1500ms"), cli.StatusUsage, []string{"--counts-max-stale: want at least --counts-max-age (2s), have 1.5s"}},
		"a reader without rights, listed":  {b.among("eu-1", ready, "--read-url", keyValue(t, noRead)), cli.StatusFailed, []string{"--read-url: ", `"bad_noread"`, "migrate --roles"}},
		"not migrated":                     {b.among("eu-1", empty), cli.StatusFailed, []string{"--database-url: ", "likewise migrate"}},
		"migrated for other regions":       {b.among("eu-1", other), cli.StatusUsage, []string{"--region: ", "serves the regions ap", "correct --region"}},
		"migrated for more than one alone": {b.alone(ready), cli.StatusUsage, []string{"--region: ", "serves the regions eu, us", "--join"}},
		"migrate it for others":            {[]string{"migrate", "--database-url", ready, "--regions", "eu"}, cli.StatusUsage, []string{"--regions: ", "eu, us", "name those"}},
		"verify one that is not there":     {[]string{"verify", "cat", "--addr", "127.0.0.1:1", "--database-url", nobody}, cli.StatusFailed, []string{"--database-url: ", "start it"}},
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

	b := newFixtures(t)
	ready, other := b.database(t, "eu,us"), b.database(t, "us,eu")

	n := startNode(t, b.among("eu-1", ready))
	wait.Until(t, "the node is admitted", func() bool { return strings.Contains(n.log.String(), `"msg":"admitted to the cluster"`) })
	join := n.gossip

	t.Run("newcomers", func(t *testing.T) {
		for name, tt := range map[string]badStart{
			"a name that is taken":       {b.among("eu-1", ready, "--join", join), cli.StatusFailed, []string{"--name: ", `"eu-1"`, "stop the other node"}},
			"another gossip key":         {b.among("eu-2", ready, "--join", join, "--gossip-key", otherGossipKey), cli.StatusFailed, []string{"--gossip-key: ", join, "same --gossip-key"}},
			"a topology of another kind": {b.among("eu-2", other, "--join", join), cli.StatusFailed, []string{"--database-url: ", `"eu-1"`, "same database"}},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				tt.checkLast(t)
			})
		}
	})

	require.Equal(t, cli.StatusOK, n.stop(), "%s", n.log)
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
	said := strings.Index(stderr, "likewise: ")
	require.GreaterOrEqual(t, said, 0, stderr)
	line, _, _ := strings.Cut(stderr[said:], "\n")
	requireOneLine(t, line+"\n")
}
