package commands

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/certs"
	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

const (
	gossipKey      = "MDEyMzQ1Njc4OWFiY2RlZg=="
	otherGossipKey = "ZmVkY2JhOTg3NjU0MzIxMA=="
	rolePassword   = "pass-word"
)

// fixtures holds a node's peer certificates and a folder for other files.
type fixtures struct {
	files certs.Files
	dir   string
}

func newFixtures(t *testing.T) *fixtures {
	t.Helper()
	f := &fixtures{dir: t.TempDir()}
	authority, err := certs.NewAuthority()
	require.NoError(t, err)
	f.files, err = authority.Write(f.dir, "eu-1")
	require.NoError(t, err)
	return f
}

// migratedURL creates a database in which the regions share the slots.
func migratedURL(t *testing.T, regions string) string {
	t.Helper()
	address := storagetest.EmptyURL(t)
	requireOutput(t, statusOK, "", "migrate", "--database-url", address, "--spread", "--regions", regions)
	return address
}

// createRole creates a login role, runs the statements, and returns the database's URL for that role.
func createRole(t *testing.T, name, address string, statements ...string) string {
	t.Helper()
	conn := storagetest.Conn(t, address)
	create := "CREATE ROLE " + name + " LOGIN PASSWORD '" + rolePassword + "'"
	for _, sql := range append([]string{create}, statements...) {
		storagetest.Exec(t, conn, sql)
	}
	t.Cleanup(func() {
		_, err := conn.Exec(context.WithoutCancel(t.Context()), "DROP OWNED BY "+name+"; DROP ROLE "+name)
		require.NoError(t, err)
	})
	return changeURL(t, address, func(u *url.URL) { u.User = url.UserPassword(name, rolePassword) })
}

func changeURL(t *testing.T, address string, change func(*url.URL)) string {
	t.Helper()
	u, err := url.Parse(address)
	require.NoError(t, err)
	change(u)
	return u.String()
}

// clusterNode is like singleNode, but adds the flags of a cluster.
func (f *fixtures) clusterNode(name, databaseURL string, more ...string) []string {
	args := singleNode(databaseURL, "--name", name, "--gossip-listen", "127.0.0.1:0", "--gossip-key", gossipKey,
		"--peer-listen", "127.0.0.1:0", "--peer-ca", f.files.CA, "--peer-cert", f.files.Cert, "--peer-key", f.files.Key)
	return append(args, more...)
}

// singleNode returns the command line of a node without a cluster. The flags in more override the others.
func singleNode(databaseURL string, more ...string) []string {
	return append([]string{
		"serve", "--region", "eu", "--name", "eu-1", "--listen", "127.0.0.1:0", "--database-url", databaseURL, "--dev-secret",
	}, more...)
}

func (f *fixtures) write(t *testing.T, name, content string) (path string) {
	t.Helper()
	path = filepath.Join(f.dir, name)
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// usedAddress returns an address that is in use.
func usedAddress(t *testing.T) string {
	t.Helper()
	var lc net.ListenConfig
	ln, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	return ln.Addr().String()
}

// requireFailure runs a command that must fail, and must print no secret. It returns the standard error.
func requireFailure(t *testing.T, wantStatus int, pattern string, args []string) string {
	t.Helper()
	status, stdout, stderr := invoke(t, args...)
	require.Equal(t, wantStatus, status, stderr)
	require.Empty(t, stdout)
	require.Regexp(t, pattern, stderr)

	for _, secret := range []string{rolePassword, "wrong-word", gossipKey, otherGossipKey, devSecret} {
		require.NotContains(t, stderr, secret)
	}
	return stderr
}

func TestServeExplainsBadAddressOrCertificateInOneLine(t *testing.T) {
	t.Parallel()
	f, database, inUse := newFixtures(t), storagetest.URL(t), usedAddress(t)
	other := newFixtures(t).files
	for want, tt := range map[string]struct {
		status int
		flags  []string
	}{
		"--listen: .* is in use":                      {statusFailed, []string{"--listen", inUse}},
		"--ops-listen: .* is in use":                  {statusFailed, []string{"--ops-listen", inUse}},
		"--peer-listen: .* is in use":                 {statusFailed, []string{"--peer-listen", inUse}},
		"--gossip-listen: .* is in use":               {statusFailed, []string{"--gossip-listen", inUse}},
		"--listen: .* not an address of this machine": {statusFailed, []string{"--listen", "192.0.2.1:8080", "--dev-secret-public"}},
		"--peer-key: .* no such file":                 {statusUsage, []string{"--peer-key", "missing.pem"}},
		"private key is in --peer-key":                {statusUsage, []string{"--peer-key", other.Key}},
		"private key is in --tls-key":                 {statusUsage, []string{"--tls-cert", f.files.Cert, "--tls-key", other.Key}},
		"--peer-cert: other nodes would refuse it":    {statusUsage, []string{"--peer-ca", other.CA}},
		"--peer-ca: want at least one PEM":            {statusUsage, []string{"--peer-ca", f.files.Key}},
		"--peer-advertise: is required":               {statusUsage, []string{"--peer-listen", ":0"}},
		"--peer-proxy: want http://host:port":         {statusUsage, []string{"--peer-proxy", "user:" + rolePassword + "@x"}},
		"--gossip-key: want base64":                   {statusUsage, []string{"--gossip-key", "!"}},
		"--gossip-listen: want IP:port":               {statusUsage, []string{"--gossip-listen", "localhost:0"}},
		"--join: want host:port":                      {statusUsage, []string{"--join", "eu-2"}},
	} {
		requireOneLine(t, requireFailure(t, tt.status, want, f.clusterNode("eu-1", database, tt.flags...)))
	}
}

// R57
func TestNewConnectionsUseChangedPassword(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "the test changes a role's password")
	f := newFixtures(t)
	database := storagetest.EmptyURL(t)
	admin := storagetest.Conn(t, database)
	createRole(t, "rotated", database, "ALTER ROLE rotated SUPERUSER")
	address := changeURL(t, database, func(u *url.URL) { u.User = url.User("rotated") })

	t.Setenv("PGPASSFILE", f.write(t, "passfile", "*:*:*:*:"+rolePassword))
	t.Setenv("LIKEWISE_DATABASE_URL_FILE", f.write(t, "url", address))
	n := startNode(t, []string{"serve", "--listen", "127.0.0.1:0", "--dev-secret", "--log-level=debug"})

	for _, step := range []struct{ password, file, content string }{
		{"sesame-1", "passfile", "*:*:*:*:sesame-1"},
		{"sesame-2", "url", address + "&password=sesame-2"},
		{"sesame-2", "url", address + "&password=sesame-3&port=1"}, // another server
		{"sesame-2", "url", "postgres://rotated:sesame/4@malformed"},
	} {
		f.write(t, step.file, step.content)
		storagetest.Exec(t, admin, "ALTER ROLE rotated PASSWORD '"+step.password+"'")
		storagetest.Exec(t, admin, "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'rotated'")

		wait.Until(t, "a write succeeds with "+step.content, func() bool {
			status, _, _ := invoke(t, "set", "cat", "LIKE", "--addr", n.addr, "--user", "alice")
			return status == statusOK
		})
	}

	require.Contains(t, n.log.String(), "this change needs a restart")
	require.NotContains(t, n.log.String(), "sesame")
}

// R53
func TestHealthcheckReachesTLSNodeOnAllInterfacesAndFailsAfterStop(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	n := startNode(t, singleNode(storagetest.EmptyURL(t), "--listen", ":0", "--dev-secret-public",
		"--tls-cert", f.files.Cert, "--tls-key", f.files.Key))
	check := []string{"healthcheck", "--listen", n.addr, "--tls-cert", f.files.Cert}
	requireOutput(t, statusOK, "^$", check...)
	requireOutput(t, statusRefused, "400 Bad Request|reset|EOF|broken pipe", "healthcheck", "--listen", n.addr)
	require.Equal(t, statusOK, n.stop())
	requireOutput(t, statusRefused, "/healthz", check...)
}

// R2
func TestDevSecretTurnsOnHostCheckAndIndexPageIsServed(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	n := startNode(t, singleNode(storagetest.EmptyURL(t), "--index-page", f.write(t, "index.html", "<p>page")))
	client := apiclient.HTTP1(t)
	for host, want := range map[string]int{"localhost": http.StatusOK, "attacker.example": http.StatusMisdirectedRequest} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.addr+"/", http.NoBody)
		require.NoError(t, err)
		req.Host = host
		resp, err := client.Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, want, resp.StatusCode, host)
	}
}
