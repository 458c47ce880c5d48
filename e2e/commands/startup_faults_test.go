//go:build faults

package commands

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

func TestServeExplainsBadDatabaseInOneLine(t *testing.T) {
	t.Parallel()

	f := newFixtures(t)
	empty, ready := storagetest.EmptyURL(t), migratedURL(t, "eu,us")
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

	tests := map[string]struct {
		args   []string
		status int
		says   string // a regular expression
	}{
		"unreachable":        {singleNode(unreachable), statusFailed, "--database-url: .*127.0.0.1:1.*start it, or correct host and port"},
		"a wrong password":   {singleNode(wrongPassword), statusFailed, "--database-url: .*" + address + ".*correct user and password"},
		"no such database":   {singleNode(missing), statusFailed, `--database-url: .*CREATE DATABASE "bad_missing"`},
		"no TLS":             {singleNode(wantsTLS), statusFailed, "--database-url: .*sslmode"},
		"no right to create": {singleNode(noCreate), statusFailed, "--database-url: .*GRANT CREATE ON DATABASE"},
		"no connection left": {f.clusterNode("eu-1", full), statusFailed, "--database-url: .*max_connections"},
		"read-only":          {singleNode(standby), statusFailed, "--database-url: .*name the primary"},
		"not migrated":       {f.clusterNode("eu-1", empty), statusFailed, "--database-url: .*likewise migrate"},
		"no right to write": {
			f.clusterNode("eu-1", noWrite), statusFailed, "--database-url: .*GRANT INSERT ON likewise.audits.*TO bad_nowrite;",
		},
		"a follower without rights": {
			f.clusterNode("eu-1", ready, "--follower-url", keyValue(t, noRead)), statusFailed, `--follower-url: .*TO "bad_noread"`,
		},
		"max-stale below default max-age": {
			singleNode(storagetest.EmptyURL(t), "--counts-max-stale", "1500ms"), statusUsage,
			`--counts-max-stale: want at least --counts-max-age \(2s\), have 1.5s`,
		},
		"migrate without the right to create": {
			[]string{"migrate", "--database-url", noCreate}, statusFailed, "--database-url: .*GRANT CREATE ON DATABASE",
		},
		"verify without a database": {
			[]string{"verify", "cat", "--database-url", unreachable}, statusFailed, "--database-url: .*start it",
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requireOneLine(t, requireFailure(t, tt.status, tt.says, tt.args))
		})
	}
}

// The serving node stays in the cluster, and the new node exits with an error.
func TestServeExplainsConflictWithCluster(t *testing.T) {
	t.Parallel()

	f := newFixtures(t)
	ready, other := migratedURL(t, "eu,us"), migratedURL(t, "us,eu")

	n := startNode(t, f.clusterNode("eu-1", ready))
	awaitText(t, n.log, `"msg":"admitted to the cluster"`)

	for says, args := range map[string][]string{
		`--name: .*"eu-1".*stop the other node`:             f.clusterNode("eu-1", ready),
		"--gossip-key: " + n.gossip + ".*same --gossip-key": f.clusterNode("eu-2", ready, "--gossip-key", otherGossipKey),
		`--database-url: .*"eu-1".*same database`:           f.clusterNode("eu-2", other),
	} {
		stderr := requireFailure(t, statusFailed, says, append(args, "--join", n.gossip))
		require.Equal(t, 1, strings.Count("\n"+stderr, "\nlikewise: "), "one error must follow the node's log: %s", stderr)
	}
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
