package main

import (
	"context"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/certs"
	"likewise/storage/storagetest"
)

const (
	gossipKey      = "MDEyMzQ1Njc4OWFiY2RlZg=="
	otherGossipKey = "ZmVkY2JhOTg3NjU0MzIxMA=="
	rolePassword   = "pass-word"
)

// bench is what a node that starts badly is tested with.
type bench struct {
	files certs.Files
	dir   string
}

func newBench(t *testing.T) *bench {
	t.Helper()
	b := &bench{dir: t.TempDir()}
	authority, err := certs.NewAuthority()
	require.NoError(t, err)
	b.files, err = authority.Write(b.dir, "eu-1")
	require.NoError(t, err)
	return b
}

// database makes one that was migrated for regions, or an empty one without any.
func (b *bench) database(t *testing.T, regions string) (address string) {
	t.Helper()
	address = storagetest.EmptyURL(t)
	if regions != "" {
		status, _, stderr := invoke(t, "migrate", "--database-url", address, "--regions", regions)
		require.Equal(t, statusOK, status, stderr)
	}
	return address
}

// role makes one that may log in, with the rights that statements give it in a
// database, and returns the database's URL for it.
func role(t *testing.T, name, address string, statements ...string) string {
	t.Helper()
	conn := storagetest.Conn(t, address)
	create := "CREATE ROLE " + name + " LOGIN PASSWORD '" + rolePassword + "'"
	for _, sql := range append([]string{create}, statements...) {
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		for _, sql := range []string{"DROP OWNED BY " + name, "DROP ROLE " + name} {
			_, err := conn.Exec(ctx, sql)
			require.NoError(t, err)
		}
	})
	return with(t, address, func(u *url.URL) { u.User = url.UserPassword(name, rolePassword) })
}

func with(t *testing.T, address string, change func(*url.URL)) string {
	t.Helper()
	u, err := url.Parse(address)
	require.NoError(t, err)
	change(u)
	return u.String()
}

// among is the command line of a node among others. Flags in more win over its
// own, as the last one does.
func (b *bench) among(name, databaseURL string, more ...string) []string {
	return append([]string{
		"serve", "--region", "eu", "--name", name, "--listen", "127.0.0.1:0", "--database-url", databaseURL, "--dev-secret",
		"--gossip-listen", "127.0.0.1:0", "--gossip-key", gossipKey, "--peer-listen", "127.0.0.1:0",
		"--peer-ca", b.files.CA, "--peer-cert", b.files.Cert, "--peer-key", b.files.Key,
	}, more...)
}

func (b *bench) alone(databaseURL string, more ...string) []string {
	return append([]string{
		"serve", "--region", "eu", "--name", "eu-1", "--listen", "127.0.0.1:0", "--database-url", databaseURL, "--dev-secret",
	}, more...)
}

func (b *bench) write(t *testing.T, name, content string) (path string) {
	t.Helper()
	path = filepath.Join(b.dir, name)
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// taken is an address that somebody listens on.
func taken(t *testing.T) string {
	t.Helper()
	var lc net.ListenConfig
	ln, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	return ln.Addr().String()
}

// badStart is a command line that cannot work, and what must be said of it.
type badStart struct {
	args   []string
	status int
	says   []string
}

func (s badStart) check(t *testing.T) {
	t.Helper()
	requireOneLine(t, s.run(t))
}

func (s badStart) run(t *testing.T) (stderr string) {
	t.Helper()
	status, stdout, stderr := invoke(t, s.args...)
	require.Equal(t, s.status, status, stderr)
	require.Empty(t, stdout)
	for _, says := range s.says {
		require.Contains(t, stderr, says)
	}
	for _, secret := range []string{rolePassword, "wrong-word", gossipKey, otherGossipKey, devSecret} {
		require.NotContains(t, stderr, secret)
	}
	return stderr
}

func TestABadAddressOrFileIsSaidInOneLine(t *testing.T) {
	t.Parallel()

	b := newBench(t)
	ready := b.database(t, "eu")
	foreign, err := certs.NewAuthority()
	require.NoError(t, err)
	others, err := foreign.Write(filepath.Join(b.dir, "foreign"), "eu-9")
	require.NoError(t, err)
	missing := filepath.Join(b.dir, "missing.pem")
	text := b.write(t, "text.pem", "no key\n")
	usersPort, peersPort, gossipPort := taken(t), taken(t), taken(t)

	tests := map[string]badStart{
		"the users' port in use":         {b.alone(ready, "--listen", usersPort), statusCannot, []string{"--listen: " + usersPort + " is in use", "choose another port"}},
		"the peers' port in use":         {b.among("eu-1", ready, "--peer-listen", peersPort), statusCannot, []string{"--peer-listen: " + peersPort + " is in use"}},
		"gossip's port in use":           {b.among("eu-1", ready, "--gossip-listen", gossipPort), statusCannot, []string{"--gossip-listen: " + gossipPort + " is in use"}},
		"an address of another machine":  {b.alone(ready, "--listen", "192.0.2.1:8080", "--dev-secret-public"), statusCannot, []string{"--listen: 192.0.2.1:8080 is no address of this machine"}},
		"a peer's key that is missing":   {b.among("eu-1", ready, "--peer-key", missing), statusUsage, []string{"--peer-key: " + missing + ": no such file"}},
		"a peer's key that is a folder":  {b.among("eu-1", ready, "--peer-key", b.dir), statusUsage, []string{"--peer-key: " + b.dir + ": is a directory"}},
		"a peer's key that is none":      {b.among("eu-1", ready, "--peer-key", text), statusUsage, []string{"--peer-key: " + text + " holds no PEM block \"PRIVATE KEY\""}},
		"a peer's key of another":        {b.among("eu-1", ready, "--peer-key", others.Key), statusUsage, []string{"--peer-key: " + others.Key + " is not the private key of the certificate in " + b.files.Cert}},
		"a peer's certificate by others": {b.among("eu-1", ready, "--peer-ca", others.CA), statusUsage, []string{"--peer-cert: other nodes would refuse it", "--peer-ca"}},
		"a CA that is none":              {b.among("eu-1", ready, "--peer-ca", text), statusUsage, []string{"--peer-ca: " + text + " holds no PEM block \"CERTIFICATE\""}},
		"all of them at once": {
			b.among("eu-1", ready, "--peer-ca", text, "--peer-cert", missing, "--peer-key", text, "--tls-cert", missing, "--tls-key", text), statusUsage,
			[]string{"--peer-ca: ", "--peer-cert: ", "--peer-key: ", "--tls-cert: ", "--tls-key: "},
		},
		"a certificate that is missing":   {b.alone(ready, "--tls-cert", missing, "--tls-key", b.files.Key), statusUsage, []string{"--tls-cert: " + missing + ": no such file"}},
		"a certificate with another key":  {b.alone(ready, "--tls-cert", b.files.Cert, "--tls-key", others.Key), statusUsage, []string{"--tls-key: ", "is not the private key"}},
		"a key set that is missing":       {keySet(b.alone(ready), missing), statusUsage, []string{"--jwks-file: " + missing + ": no such file"}},
		"a key set that is none":          {keySet(b.alone(ready), text), statusUsage, []string{"--jwks-file: " + text + ": want a JSON Web Key Set"}},
		"a key set with nothing in it":    {keySet(b.alone(ready), b.write(t, "empty.json", `{"keys": []}`)), statusUsage, []string{"at least one key"}},
		"a configuration that is missing": {[]string{"serve", "--config", missing}, statusUsage, []string{"--config: " + missing + ": no such file"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tt.check(t)
		})
	}
}

// keySet takes the development secret out of a command line, and a key set in.
func keySet(args []string, file string) []string {
	args = slices.DeleteFunc(args, func(arg string) bool { return arg == "--dev-secret" })
	return append(args, "--jwks-file", file, "--jwt-issuer", "any", "--jwt-audience", "any")
}
