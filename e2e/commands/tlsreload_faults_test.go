//go:build faults

package commands

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/certs"
	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage/storagetest"
)

// R57
func TestCertificatesAreReplacedUnderLoad(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "the test configures the server's TLS")
	oldSet, newSet := issuePEMs(t), issuePEMs(t)
	both := slices.Concat(oldSet.ca, newSet.ca)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(both)
	client := &http.Client{Timeout: wait.Timeout, Transport: &http.Transport{ // each call has a handshake
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: certs.PeerName},
	}}
	metrics := func(n *running) string { return metricsAt(t, client, "https://"+n.ops) }

	pg := testcluster.StartPostgres(t, postgres.Options{Durability: postgres.Volatile, CacheInitdb: true})
	admin := storagetest.Conn(t, pg.URL("postgres"))
	requireOutput(t, statusOK, "", "migrate", "--database-url", pg.URL("postgres"), "--regions", "eu")
	configureDatabase := func(set pemSet) {
		for name, content := range set.files() { // the server writes the files, because it must own its key
			storagetest.Exec(t, admin, fmt.Sprintf("COPY (SELECT unnest(string_to_array('%s', chr(10)))) TO PROGRAM 'cat > server.%s'", content, name))
		}
		storagetest.Exec(t, admin, "SELECT pg_reload_conf()")
	}
	configureDatabase(oldSet)
	require.NoError(t, pg.Set(t.Context(), "ssl_ca_file", "server.ca"))
	require.NoError(t, pg.Set(t.Context(), "ssl", "on"))

	dir := filepath.Join(t.TempDir(), "current")
	oldSet.mount(t, dir)
	f := &fixtures{files: certs.Files{CA: dir + "/ca", Cert: dir + "/crt", Key: dir + "/key"}}
	databaseURL := func(application string) string {
		return changeURL(t, pg.URL("postgres"), func(u *url.URL) {
			u.RawQuery = fmt.Sprintf("sslmode=verify-ca&sslrootcert=%[1]s/ca&sslcert=%[1]s/crt&sslkey=%[1]s/key&application_name=%s", dir, application)
		})
	}
	start := func(name string, more ...string) *running {
		return startNode(t, f.clusterNode(name, databaseURL("write"), append(more, "--follower-url", databaseURL("read"), "--ops-listen", "127.0.0.1:0",
			"--tls-cert", f.files.Cert, "--tls-key", f.files.Key, "--deadline", "30s", "--peer-timeout", "30s")...))
	}
	peerAddr := testcluster.FreeAddr(t)
	first := start("eu-1", "--peer-listen", peerAddr)
	second := start("eu-2", "--join", first.gossip)
	for _, use := range []string{"api", "peer", "database", "database_follower"} {
		require.Contains(t, metrics(first), `likewise_certificate_days_left{use="`+use+`"} 29.9`)
	}

	var load errgroup.Group
	var stopped atomic.Bool
	defer stopped.Store(true)
	writeTo := func(n *running) {
		load.Go(func() error { return writeUntil(t.Context(), &stopped, client, n) })
	}
	writeTo(first)
	writeTo(second)
	replace := func(set pemSet, message string, lines int) {
		set.mount(t, dir)
		for _, n := range []*running{first, second} {
			wait.Until(t, message, func() bool {
				metrics(n) // a scrape makes the node read all files
				return strings.Count(n.log.String(), message) == lines
			})
		}
	}
	replace(pemSet{oldSet.ca, newSet.cert, oldSet.key}, "the TLS files are unusable", 4) // a line for each use
	for _, step := range []struct {
		set   pemSet
		lines int // the API has no CA file, so the last step adds only three lines
	}{{pemSet{both, oldSet.cert, oldSet.key}, 4}, {pemSet{both, newSet.cert, newSet.key}, 8}, {newSet, 11}} {
		configureDatabase(step.set)
		replace(step.set, "reloaded the TLS files", step.lines)
	}

	// The third node knows only the new CA, and needs new connections to and from the first node.
	third := start("eu-3", "--join", first.gossip)
	writeTo(third)
	served := regexp.MustCompile(`likewise_regions_forwarded_total\{call="set",outcome="served"\} [1-9]`)
	wait.Until(t, "the third node forwards and receives writes", func() bool {
		text := metrics(third)
		return served.MatchString(text) && strings.Contains(text, "PeerService/SetMany")
	})
	stopped.Store(true)
	require.NoError(t, load.Wait())

	pair, err := tls.X509KeyPair(newSet.cert, newSet.key)
	require.NoError(t, err)
	for _, addr := range []string{first.addr, first.ops, peerAddr} {
		conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: roots, ServerName: certs.PeerName, Certificates: []tls.Certificate{pair}})
		require.NoError(t, err)
		require.Equal(t, pair.Leaf.SerialNumber, conn.ConnectionState().PeerCertificates[0].SerialNumber, addr)
		require.NoError(t, conn.Close())
	}

	// A pool keeps a connection for minutes, so the test ends the connections. Only the first node opens new ones.
	second.Kill()
	third.Kill()
	storagetest.Exec(t, admin, "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_ssl WHERE ssl")
	wait.Until(t, "both URLs log in with the new certificate", func() bool {
		return storagetest.Number(t, admin, `SELECT count(DISTINCT application_name LIKE '%read') FROM pg_stat_ssl JOIN pg_stat_activity USING (pid)
			WHERE client_serial::text = $1`, pair.Leaf.SerialNumber.String()) == 2
	})
}

// writeUntil sends likes of new users to a node, and returns the first error.
func writeUntil(ctx context.Context, stopped *atomic.Bool, client *http.Client, n *running) error {
	reactions := likewisev1connect.NewReactionServiceClient(client, "https://"+n.addr)
	for i := 0; !stopped.Load(); i++ {
		token := devToken(fmt.Sprint(n.addr, "-", i))
		call, info := connect.NewClientContext(ctx)
		info.RequestHeader().Set("Authorization", "Bearer "+token)
		if _, err := reactions.SetReaction(call, &likewisev1.SetReactionRequest{VideoId: "cat", Reaction: likewisev1.Reaction_LIKE}); err != nil {
			return err
		}
	}
	return nil
}

// pemSet is the content of a CA file, a certificate file and a key file.
type pemSet struct{ ca, cert, key []byte }

// issuePEMs returns a certificate of a new CA.
func issuePEMs(t *testing.T) pemSet {
	t.Helper()
	authority, err := certs.NewAuthority()
	require.NoError(t, err)
	cert, key, err := authority.Issue("node")
	require.NoError(t, err)
	return pemSet{authority.CA(), cert, key}
}

func (s pemSet) files() map[string][]byte {
	return map[string][]byte{"ca": s.ca, "crt": s.cert, "key": s.key}
}

// mount writes the files into a new folder, and atomically points a symbolic link to that folder, as the kubelet does.
func (s pemSet) mount(t *testing.T, link string) {
	t.Helper()
	dir := t.TempDir()
	for name, content := range s.files() {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	require.NoError(t, os.Symlink(dir, link+".new"))
	require.NoError(t, os.Rename(link+".new", link))
}
