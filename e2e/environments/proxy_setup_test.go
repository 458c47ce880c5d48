//go:build environments

package environments

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/certs"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
)

// reverseProxy is a running nginx or HAProxy, with a configuration file from deploy/.
type reverseProxy struct {
	addr, dir string
	tls       *tls.Config // nil: plaintext
}

// newTLSProxy prepares a proxy's folder: it writes a certificate, and copies a configuration file from deploy/proxies.
// It replaces the file's three upstream addresses with the nodes' addresses, and repeats nodes if there are fewer than
// three.
func newTLSProxy(t *testing.T, file string, nodes []string) *reverseProxy {
	t.Helper()
	authority, err := certs.NewAuthority()
	require.NoError(t, err)
	cert, key, err := authority.Issue("proxy")
	require.NoError(t, err)
	p := &reverseProxy{addr: testcluster.FreeAddr(t), dir: t.TempDir()}
	p.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: certs.PeerName, MinVersion: tls.VersionTLS12}
	p.tls.RootCAs.AppendCertsFromPEM(authority.CA())
	writeFile(t, p.dir, "site.pem", string(cert))
	writeFile(t, p.dir, "site.pem.key", string(key))
	pairs := []string{"listen 443", "listen " + p.addr, "bind :443", "bind " + p.addr, "/etc/likewise", p.dir, "/var/cache", p.dir}
	// The rate limits hardly refill, so that a slow machine reaches them after the same number of requests.
	pairs = append(pairs, "rate=500r/s", "rate=1r/m", "_rate(20s)", "_rate(1h)")
	for i := range 3 {
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:8080", i+1), nodes[i%len(nodes)])
	}
	p.install(t, "proxies/"+file, pairs)
	return p
}

// nginxMain is a minimal nginx.conf that includes the configuration file under test. Its "user" directive has an effect
// only if the tests run as root.
const nginxMain = `daemon off;
user root root;
pid pid;
error_log stderr;
worker_rlimit_nofile 20000;
events { worker_connections 16000; }
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    include nginx.conf;
}`

func startNginx(t *testing.T, nodes ...string) *reverseProxy {
	t.Helper()
	p := newTLSProxy(t, "nginx.conf", nodes)
	writeFile(t, p.dir, "main.conf", nginxMain)
	p.run(t, "nginx", "-p", p.dir, "-c", "main.conf")
	return p
}

func startHAProxy(t *testing.T, nodes ...string) *reverseProxy {
	t.Helper()
	p := newTLSProxy(t, "haproxy.cfg", nodes)
	p.run(t, "haproxy", "-f", "haproxy.cfg")
	return p
}

func startComposeHAProxy(t *testing.T, nodes ...string) *reverseProxy {
	t.Helper()
	p := &reverseProxy{addr: testcluster.FreeAddr(t), dir: t.TempDir()}
	pairs := []string{"bind :8080", "bind " + p.addr}
	for i, region := range []string{"eu", "us", "ap"} {
		pairs = append(pairs, fmt.Sprint("bind :", 8081+i), "bind "+testcluster.FreeAddr(t),
			"likewise-"+region+"-1:8080", nodes[i], "likewise-"+region+"-2:8080", nodes[i])
	}
	p.install(t, "compose/cockroachdb/haproxy.cfg", pairs)
	p.run(t, "haproxy", "-f", "haproxy.cfg")
	return p
}

// install copies a file from deploy/ into the proxy's folder, and replaces text in the copy. The parameter pairs
// alternates old and new strings, as in [strings.NewReplacer].
func (p *reverseProxy) install(t *testing.T, file string, pairs []string) {
	t.Helper()
	writeFile(t, p.dir, filepath.Base(file), strings.NewReplacer(pairs...).Replace(readFile(t, "../../deploy/"+file)))
}

func (p *reverseProxy) run(t *testing.T, name string, args ...string) {
	t.Helper()
	client := p.rest(t, 1)
	startDaemon(t, process.Spec{Path: lookPath(t, name), Args: args, Dir: p.dir}).await(t, name+" serves", func() bool {
		_, err := client.do(t.Context(), request{path: "/healthz"})
		return err == nil
	})
}
