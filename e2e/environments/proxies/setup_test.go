//go:build environments

// Package proxies runs real nodes behind nginx and HAProxy, with the configuration files in deploy/.
package proxies

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/certs"
	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/e2e/environments/internal/nodetest"
	"likewise/e2e/program"
	"likewise/regions"
)

// secret replaces the development secret, with which nodes refuse proxied calls.
const secret = "7f3c9a1e5b8d2046c1f7e93a0b5d8264"

func mint(t *testing.T, user string, scopes ...string) string {
	t.Helper()
	token, err := regions.MintToken([]byte(secret), regions.Claims{Subject: user, Scopes: scopes}, time.Hour)
	require.NoError(t, err)
	return token
}

// nodeConfig starts a database. The timeouts are long because the machine may be busy.
func nodeConfig(t *testing.T) cluster.Config {
	t.Helper()
	binary, err := program.Shipped(t.Context(), t.TempDir())
	require.NoError(t, err)
	return cluster.Config{
		Binary: binary, DatabaseURL: nodetest.StartPostgres(t, "").URL(nodetest.Database), JWTSecret: secret,
		Args: []string{"--deadline", "30s", "--peer-timeout", "10s"}, StartTimeout: time.Minute, StopTimeout: time.Minute,
	}
}

// proxy is a running nginx or HAProxy.
type proxy struct {
	addr, dir string
	tls       *tls.Config // nil: plaintext
}

// newTLSProxy writes a certificate and a file of deploy/proxies into a new folder.
// The file has three servers. With fewer nodes, a node stands for several servers.
func newTLSProxy(t *testing.T, file string, nodes []string) *proxy {
	t.Helper()
	authority, err := certs.NewAuthority()
	require.NoError(t, err)
	cert, key, err := authority.Issue("proxy")
	require.NoError(t, err)
	p := &proxy{addr: nodetest.FreeAddress(t), dir: t.TempDir()}
	p.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: certs.PeerName, MinVersion: tls.VersionTLS12}
	p.tls.RootCAs.AppendCertsFromPEM(authority.CA())
	p.write(t, "site.pem", string(cert))
	p.write(t, "site.pem.key", string(key))
	pairs := []string{"listen 443", "listen " + p.addr, "bind :443", "bind " + p.addr, "/etc/likewise", p.dir, "/var/cache", p.dir}
	for i := range 3 {
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:8080", i+1), nodes[i%len(nodes)])
	}
	p.install(t, "proxies/"+file, pairs)
	return p
}

// nginxMain stands for a site's main file.
// nginx ignores "user" unless root starts it.
const nginxMain = `daemon off;
user root root;
pid pid;
error_log stderr;
events { worker_connections 1000; }
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    include nginx.conf;
}`

func startNginx(t *testing.T, nodes ...string) *proxy {
	t.Helper()
	p := newTLSProxy(t, "nginx.conf", nodes)
	p.write(t, "main.conf", nginxMain)
	p.run(t, "nginx", "-p", p.dir, "-c", "main.conf")
	return p
}

func startHAProxy(t *testing.T, nodes ...string) *proxy {
	t.Helper()
	p := newTLSProxy(t, "haproxy.cfg", nodes)
	p.run(t, "haproxy", "-f", "haproxy.cfg")
	return p
}

func startComposeHAProxy(t *testing.T, nodes ...string) *proxy {
	t.Helper()
	p := &proxy{addr: nodetest.FreeAddress(t), dir: t.TempDir()}
	pairs := []string{"bind :8080", "bind " + p.addr}
	for i, region := range []string{"eu", "us", "ap"} {
		pairs = append(pairs, fmt.Sprint("bind :", 8081+i), "bind "+nodetest.FreeAddress(t),
			"likewise-"+region+"-1:8080", nodes[i], "likewise-"+region+"-2:8080", nodes[i])
	}
	p.install(t, "compose/haproxy.cfg", pairs)
	p.run(t, "haproxy", "-f", "haproxy.cfg")
	return p
}

// install copies a file from deploy/, and replaces the first string of each pair with the second.
func (p *proxy) install(t *testing.T, file string, pairs []string) {
	t.Helper()
	text, err := os.ReadFile("../../../deploy/" + file)
	require.NoError(t, err)
	p.write(t, filepath.Base(file), strings.NewReplacer(pairs...).Replace(string(text)))
}

func (p *proxy) write(t *testing.T, name, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
}

func (p *proxy) run(t *testing.T, name string, args ...string) {
	t.Helper()
	log, err := os.Create(filepath.Join(p.dir, "log"))
	require.NoError(t, err)
	defer log.Close()
	child, err := process.Start(process.Spec{Path: nodetest.Program(t, name), Args: args, Dir: p.dir, Output: log, OrphanSignal: syscall.SIGTERM})
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = child.Stop(context.WithoutCancel(t.Context()), syscall.SIGTERM, 10*time.Second) // the exit status differs by program
		if t.Failed() {
			t.Log(process.Tail(log.Name()))
		}
	})
	client := p.rest(t, 1)
	nodetest.Until(t, name+" serves", func() bool {
		require.NoError(t, child.Err())
		_, err := client.do(t.Context(), request{path: "/healthz"})
		return err == nil
	})
}
