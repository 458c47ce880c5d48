package pgsession

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage/guard"
)

const (
	// keepAliveIdle is how long a connection is idle before the first TCP keep-alive probe.
	keepAliveIdle = 3 * time.Second
	// closeTimeout bounds the cleanup of a connection that has timed out.
	closeTimeout = 500 * time.Millisecond
	// TCPUserTimeout is how long sent data may stay unacknowledged before the connection is closed.
	TCPUserTimeout = 3 * time.Second
)

// KeepAliveDialer returns a dialer whose TCP handshake must end within timeout. A longer wait means
// that the host is down or a packet was lost, so dialing again is better.
func KeepAliveDialer(timeout time.Duration) net.Dialer {
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: keepAliveIdle, Interval: keepAliveIdle / 3, Count: 3}
	return net.Dialer{Timeout: timeout, KeepAliveConfig: keepAlive, Control: setUserTimeout}
}

// netDialer opens the network connections of one database connection.
//
// When a query times out, pgx dials the server again to cancel it, then waits up to 15 s for the
// old connection to close. The connection keeps its place in the pool meanwhile. A dead link or a
// frozen server would fill the pool with dead connections, and keep it full for 15 s after
// recovery. The cancel request and the close are therefore each limited to closeTimeout.
//
// A statement that may wait for standbys to confirm a commit is never cancelled.
// Cancelling the wait makes the unreplicated commit visible, so clients could read data
// that a failover loses. The server's own timeouts end all other statements.
//
// No cancel request goes to a pooler: PgBouncer 1.18 crashes if the client closes that
// connection before the request has reached the server.
type netDialer struct {
	dialer         net.Dialer
	connectTimeout time.Duration
	allowCancel    bool              // statements may be cancelled
	hostnames      map[string]string // by address; written only while connecting
	logins         chan struct{}     // semaphore that limits concurrent logins; nil: no limit
	connected      atomic.Bool       // later dials are cancel requests
}

// errNoCancel fails the dial for a cancel request. Cancelling a COMMIT that waits for standbys
// would expose data that a failover can lose.
var errNoCancel = errors.New("cancel request not sent: the statement may be waiting for standbys")

// errLoginWait means that a new connection timed out while it waited for other logins to finish.
var errLoginWait = fmt.Errorf("%w: too many concurrent logins", context.DeadlineExceeded)

// DialOptions configures the network connections of one database connection.
type DialOptions struct {
	HandshakeTimeout time.Duration // of the TCP handshake with one host
	AllowCancel      bool          // statements may be cancelled
	Logins           chan struct{} // a semaphore that limits concurrent logins; nil: no limit
}

// InstallDialer gives cfg its own netDialer. After a successful login, it calls onConnect
// with the host's name and port.
//
// Concurrent logins are limited. When a database recovers, every pool of every node would
// otherwise log in at once. Each login costs the server a process and a password check, so
// on a busy server all logins would time out and start again.
func InstallDialer(cfg *pgx.ConnConfig, o DialOptions, onConnect func(hostPort string)) {
	d := &netDialer{
		dialer:         KeepAliveDialer(o.HandshakeTimeout),
		connectTimeout: cfg.ConnectTimeout,
		allowCancel:    o.AllowCancel,
		hostnames:      make(map[string]string),
		logins:         o.Logins,
	}

	lookUp := cfg.LookupFunc
	cfg.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		addrs, err := lookUp(ctx, host)
		for _, addr := range addrs {
			d.hostnames[addr] = host
		}
		return addrs, err
	}

	cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := d.dial(ctx, network, addr)
		if err != nil {
			return nil, err // avoids a non-nil net.Conn that holds a nil pointer
		}
		return conn, nil
	}

	cfg.AfterConnect = func(_ context.Context, conn *pgconn.PgConn) error {
		d.connected.Store(true)
		releaseLogin(conn.Conn())
		onConnect(d.nameOf(conn.Conn().RemoteAddr().String()))
		return nil
	}
}

// releaseLogin frees conn's place in the semaphore that limits concurrent logins. It takes conn as an
// argument because the last dialed connection may be another one: pgx also dials to send cancel requests.
func releaseLogin(conn net.Conn) {
	if wrapped, ok := belowTLS(conn).(*netConn); ok {
		wrapped.release()
	}
}

// NeverTimedOut reports whether a pool may reuse conn. pgx can keep a connection open after a cancelled call has
// interrupted a read. But a netConn expires soon after such a timeout, and would fail another caller's statement.
func NeverTimedOut(_ context.Context, conn *pgx.Conn) (bool, error) {
	wrapped, ok := belowTLS(conn.PgConn().Conn()).(*netConn)
	if !ok {
		return true, nil
	}

	wrapped.mu.Lock()
	defer wrapped.mu.Unlock()
	return wrapped.finalDeadline.IsZero(), nil
}

func belowTLS(conn net.Conn) net.Conn {
	if secured, ok := conn.(*tls.Conn); ok {
		return secured.NetConn()
	}
	return conn
}

// nameOf replaces the IP address in addr with the hostname that resolved to it.
func (d *netDialer) nameOf(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if name, ok := d.hostnames[host]; ok && err == nil {
		return net.JoinHostPort(name, port)
	}
	return addr
}

func (d *netDialer) dial(ctx context.Context, network, addr string) (*netConn, error) {
	if d.connected.Load() || d.isCancelDial(ctx) {
		return d.dialToCancel(ctx, network, addr)
	}

	release, err := d.acquireLogin(ctx)
	if err != nil {
		return nil, err
	}

	conn, err := d.dialer.DialContext(ctx, network, addr)
	if err != nil {
		release()
		return nil, err
	}

	return &netConn{Conn: conn, release: release}, nil
}

// isCancelDial reports whether this dial is for the cancel request that pgx sends after a connection attempt has
// timed out. Such a dial is recognized by its deadline, which is further away than the connect timeout.
func (d *netDialer) isCancelDial(ctx context.Context) bool {
	end, ok := ctx.Deadline()
	return ok && time.Until(end) > d.connectTimeout
}

func (d *netDialer) dialToCancel(ctx context.Context, network, addr string) (*netConn, error) {
	if !d.allowCancel && guard.Cancel {
		return nil, errNoCancel
	}

	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()

	conn, err := d.dialer.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}

	wrapped := &netConn{Conn: conn, release: func() {}}
	wrapped.expireIn(closeTimeout)
	return wrapped, nil
}

// acquireLogin waits for a place in the semaphore that limits concurrent logins. release is idempotent.
func (d *netDialer) acquireLogin(ctx context.Context) (release func(), err error) {
	if d.logins == nil {
		return func() {}, nil
	}

	select {
	case d.logins <- struct{}{}:
		return sync.OnceFunc(func() { <-d.logins }), nil
	case <-ctx.Done():
		return nil, errLoginWait
	}
}

// netConn is a network connection that stays usable for at most closeTimeout after its
// first timeout.
type netConn struct {
	net.Conn
	release func() // releases the login semaphore

	mu            sync.Mutex
	finalDeadline time.Time // guarded by mu; if not zero, caps all deadlines
}

// Close closes the connection. After a failed login, it also frees the connection's place in the
// semaphore that limits concurrent logins.
func (c *netConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// expireIn makes all reads and writes fail after d, whatever deadline is set later. Only the first call has an effect.
func (c *netConn) expireIn(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.finalDeadline.IsZero() {
		c.finalDeadline = time.Now().Add(d)
		_ = c.Conn.SetDeadline(c.finalDeadline) // fails only on a closed connection
	}
}

func (c *netConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.expireOnTimeout(err)
	return n, err
}

func (c *netConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.expireOnTimeout(err)
	return n, err
}

func (c *netConn) expireOnTimeout(err error) {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.expireIn(closeTimeout)
	}
}

// SetDeadline sets the read and write deadlines. After a timeout, it cannot extend them beyond
// closeTimeout from that timeout, so a dead connection leaves the pool quickly.
func (c *netConn) SetDeadline(t time.Time) error { return c.bounded(t, c.Conn.SetDeadline) }

// SetReadDeadline sets the read deadline, to at most closeTimeout after the connection's first timeout.
func (c *netConn) SetReadDeadline(t time.Time) error { return c.bounded(t, c.Conn.SetReadDeadline) }

// SetWriteDeadline sets the write deadline, to at most closeTimeout after the connection's first timeout.
func (c *netConn) SetWriteDeadline(t time.Time) error {
	return c.bounded(t, c.Conn.SetWriteDeadline)
}

func (c *netConn) bounded(t time.Time, set func(time.Time) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.finalDeadline.IsZero() && (t.IsZero() || t.After(c.finalDeadline)) {
		t = c.finalDeadline
	}
	return set(t)
}
