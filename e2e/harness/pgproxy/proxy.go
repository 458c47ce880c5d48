package pgproxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// serverTimeout limits connecting to the server, and waiting for the server to handle a cancel request.
const serverTimeout = time.Minute

// Proxy forwards connections to one PostgreSQL server. It is safe for concurrent use.
type Proxy struct {
	Listener

	target string
	dialer Dialer
	// detachedBackends holds the PostgreSQL process IDs of the sessions that a fault has cut off from their clients.
	// The proxy drops cancel requests for these sessions, so that a delayed COMMIT can still succeed.
	detachedBackends sync.Map

	mu         sync.Mutex
	waiting    []*ArmedFault // guarded by mu; faults that wait for their trigger
	linkFaults []*ArmedFault // guarded by mu; faults that affect all connections
}

// Dialer opens connections to the server. [net.Dialer] implements it.
type Dialer interface {
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
}

// Options configure a proxy. The zero value is valid.
type Options struct {
	// Listen is the "host:port" on which the proxy accepts clients. The default is a free loopback port.
	Listen string
	// Dialer opens the connections to the server. The default is a zero [net.Dialer].
	Dialer Dialer
}

// New starts a proxy on a free loopback port for the server at target ("host:port"). The proxy
// runs until Close; ctx limits only the start.
func New(ctx context.Context, target string) (*Proxy, error) {
	return NewAt(ctx, target, Options{})
}

// NewAt is like [New], with a custom listen address or dialer.
func NewAt(ctx context.Context, target string, o Options) (*Proxy, error) {
	if o.Dialer == nil {
		o.Dialer = &net.Dialer{}
	}

	p := &Proxy{target: target, dialer: o.Dialer}
	return p, p.Listen(ctx, cmp.Or(o.Listen, "127.0.0.1:0"), p.serve)
}

// Target returns the "host:port" of a database URL, which is the argument that [New] needs.
func Target(databaseURL string) (string, error) {
	u, err := url.Parse(databaseURL)
	if err != nil {
		return "", fmt.Errorf("parsing the database URL: %w", err)
	}
	if u.Hostname() == "" {
		return "", errors.New("the database URL has no host, but the proxy supports only TCP")
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "5432")), nil
}

// URL returns databaseURL with its host replaced by the proxy's address.
func (p *Proxy) URL(databaseURL string) (string, error) {
	u, err := url.Parse(databaseURL)
	if err != nil {
		return "", fmt.Errorf("parsing the database URL: %w", err)
	}
	u.Host = p.Addr()
	return u.String(), nil
}

// serve handles one client connection until it closes.
func (p *Proxy) serve(ctx context.Context, client net.Conn) {
	if p.refuseConnection() {
		Reset(client)
		return
	}

	if p.awaitLink(ctx) != nil {
		return
	}
	first, err := ReceiveStartup(client)
	if err != nil || p.cancelsDetachedBackend(first) {
		return
	}

	server, err := p.dial(ctx, first)
	if err != nil || !p.track(server) {
		return
	}
	defer p.untrack(server)

	switch m := first.(type) {
	case *pgproto3.StartupMessage:
		newSession(p, client, server, m.Parameters["application_name"]).run(ctx)
	case *pgproto3.CancelRequest:
		// The server confirms a cancel request by closing the connection.
		_ = server.SetReadDeadline(time.Now().Add(serverTimeout))
		_, _ = io.Copy(io.Discard, server)
	}
}

// cancelsDetachedBackend reports whether msg is a cancel request for a session that a fault has
// broken. pgx sends such a request after a connection error. The proxy drops the request, because
// cancelling could abort the transaction whose COMMIT the fault holds.
func (p *Proxy) cancelsDetachedBackend(msg pgproto3.FrontendMessage) bool {
	request, ok := msg.(*pgproto3.CancelRequest)
	if !ok {
		return false
	}

	_, detached := p.detachedBackends.Load(request.ProcessID)
	return detached
}

// dial connects to the server and forwards the client's first message.
func (p *Proxy) dial(ctx context.Context, first pgproto3.FrontendMessage) (net.Conn, error) {
	encoded, err := first.Encode(nil)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()

	server, err := p.dialer.DialContext(ctx, "tcp", p.target)
	if err != nil {
		return nil, err
	}

	if _, err := server.Write(encoded); err != nil {
		return nil, errors.Join(err, server.Close())
	}
	return server, nil
}
