package auth

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/MicahParks/jwkset"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// fakeIssuer serves a key set over HTTP on in-memory connections, so it works in a synctest bubble.
// It is its own net.Listener.
type fakeIssuer struct {
	conns chan net.Conn
	logs  *observer.ObservedLogs // of the Authenticator that connect returned last

	mu      sync.Mutex
	handler http.HandlerFunc // guarded by mu
	fetches []time.Time      // guarded by mu
}

func startIssuer(t *testing.T, keys ...jwkset.JWKMarshal) *fakeIssuer {
	t.Helper()
	i := &fakeIssuer{conns: make(chan net.Conn)}
	i.publish(t, keys...)
	server := &http.Server{Handler: i, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(i) }()
	t.Cleanup(func() { _ = server.Close() })
	return i
}

func (i *fakeIssuer) Accept() (net.Conn, error) {
	if conn, ok := <-i.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (i *fakeIssuer) Close() error {
	close(i.conns)
	return nil
}

func (*fakeIssuer) Addr() net.Addr { return &net.TCPAddr{} }

func (i *fakeIssuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	i.fetches = append(i.fetches, time.Now())
	handler := i.handler
	i.mu.Unlock()
	handler(w, r)
}

// takeFetches returns the times at which the key set was requested, and then clears that record.
func (i *fakeIssuer) takeFetches() []time.Time {
	i.mu.Lock()
	defer i.mu.Unlock()
	fetches := slices.Clone(i.fetches)
	i.fetches = nil
	return fetches
}

func (i *fakeIssuer) respond(handler http.HandlerFunc) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.handler = handler
}

func (i *fakeIssuer) publish(t *testing.T, keys ...jwkset.JWKMarshal) {
	t.Helper()
	i.respond(withBody(string(keySetJSON(t, keys...))))
}

func withBody(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(body)) }
}

func withStatus(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

func neverRespond(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// connect returns an Authenticator that fetches its keys from the issuer.
func (i *fakeIssuer) connect(t *testing.T, cfg Config) *Authenticator {
	t.Helper()
	cfg.JWKSURL = "http://localhost/jwks.json"
	core, logs := observer.New(zap.InfoLevel)
	a, err := New(cfg, zap.New(core), nil)
	require.NoError(t, err)
	a.keys.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		i.conns <- server
		return client, nil
	}
	i.logs = logs
	return a
}

// run loads the Authenticator's keys, and then reloads them in the background until the test ends.
func run(t *testing.T, a *Authenticator) *Authenticator {
	t.Helper()
	require.NoError(t, a.LoadKeys(t.Context()))
	var wg sync.WaitGroup
	wg.Go(func() { a.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	synctest.Wait()
	return a
}
