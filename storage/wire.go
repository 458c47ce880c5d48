package storage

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
)

const (
	// dialTimeout bounds making a TCP connection to one host. What hides behind it
	// is one round trip; whoever waits longer than that waits for a host that is
	// gone, or for the second try of a packet that was lost, and had better try anew.
	dialTimeout = time.Second
	// probeIdleAfter is when a connection without traffic is first asked for a sign
	// of life.
	probeIdleAfter = 3 * time.Second
	// farewell bounds how long the end of a connection may take that is of no use.
	farewell = 500 * time.Millisecond
)

// wiring makes the network connections of one database connection.
//
// The driver takes leave of a database that does not answer: it asks it, on a
// connection of its own, to cancel the statement, and waits for the answer and then
// for the end, up to 15 s. So long it keeps the place in the pool. With a link
// that swallows everything, or a server that is stopped, the whole pool would
// soon consist of connections that are gone, also for that long after all is well.
// So whatever follows the first time-out has a farewell to end in.
//
// And nothing is ever cancelled that may wait for standbys to have a commit: ended
// by a cancellation, the wait makes the commit visible that no standby has, and
// whoever reads it reads what a promotion takes back. The database's own limits end
// everything else.
//
// No cancel request goes to a pooler: PgBouncer 1.18 crashes if the client closes that
// connection before the request has reached the server.
type wiring struct {
	dialer net.Dialer
	cancel bool              // statements may be cancelled
	names  map[string]string // of hosts, by address; only written before the connection is made
	turns  chan struct{}     // holds one for each log-in under way; nil: they are not counted
	made   atomic.Bool       // the connection; what is dialled from then on is to cancel
}

// errNoCancel keeps a statement from being cancelled.
var errNoCancel = errors.New("what may wait for standbys is not cancelled")

// errNoTurn means that others logged in all the time.
var errNoTurn = fmt.Errorf("%w: others were logging in", context.DeadlineExceeded)

// wire has a connection made by a wiring of its own. It tells where that led, by
// the host's name and port.
//
// A log-in waits for its turn. When a database comes back, every pool of every node
// would log in at once, which is a process and a password for the database each: on
// a busy one none would be done in time, all would be thrown away, and begin anew.
func wire(cfg *pgx.ConnConfig, o poolOptions, met func(hostPort string)) {
	w := &wiring{dialer: patientDialer(), cancel: !o.writes && !o.pooler.Pooled(), names: make(map[string]string), turns: o.turns}
	lookUp := cfg.LookupFunc
	cfg.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		addrs, err := lookUp(ctx, host)
		for _, addr := range addrs {
			w.names[addr] = host
		}
		return addrs, err
	}
	cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := w.dial(ctx, network, addr)
		if err != nil {
			return nil, err // and no conn that is not nil
		}
		return conn, nil
	}
	cfg.AfterConnect = func(_ context.Context, conn *pgconn.PgConn) error {
		w.made.Store(true)
		endTurn(conn.Conn())
		met(w.nameOf(conn.Conn().RemoteAddr().String()))
		return nil
	}
}

// endTurn ends the turn to log in of the connection that was made. It may not be the
// last that was dialled: of a host that had not become one, the driver takes leave
// meanwhile, on yet another.
func endTurn(conn net.Conn) {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	if made, ok := conn.(*wireConn); ok {
		made.leave()
	}
}

// nameOf is an address by the name that was looked up for it.
func (w *wiring) nameOf(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if name, ok := w.names[host]; ok && err == nil {
		return net.JoinHostPort(name, port)
	}
	return addr
}

func (w *wiring) dial(ctx context.Context, network, addr string) (*wireConn, error) {
	if w.made.Load() || isFarewell(ctx) {
		return w.dialToCancel(ctx, network, addr)
	}
	leave, err := w.enter(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := w.dialer.DialContext(ctx, network, addr)
	if err != nil {
		leave()
		return nil, err
	}
	return &wireConn{Conn: conn, leave: leave}, nil
}

// isFarewell reports whether the driver takes leave of a connection that was not
// made in time: for that it gives itself longer than for making one.
func isFarewell(ctx context.Context) bool {
	end, ok := ctx.Deadline()
	return ok && time.Until(end) > connectTimeout
}

func (w *wiring) dialToCancel(ctx context.Context, network, addr string) (*wireConn, error) {
	if !w.cancel && guardCancel {
		return nil, errNoCancel
	}
	ctx, cancel := context.WithTimeout(ctx, farewell)
	defer cancel()
	conn, err := w.dialer.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	made := &wireConn{Conn: conn, leave: func() {}}
	made.give(farewell)
	return made, nil
}

// enter waits for a turn to log in. leave ends it, and may be called again.
func (w *wiring) enter(ctx context.Context) (leave func(), err error) {
	if w.turns == nil {
		return func() {}, nil
	}
	select {
	case w.turns <- struct{}{}:
		return sync.OnceFunc(func() { <-w.turns }), nil
	case <-ctx.Done():
		return nil, errNoTurn
	}
}

// wireConn is a network connection that gets no more time, once its time was up,
// than a farewell takes.
type wireConn struct {
	net.Conn
	leave func() // ends the turn to log in

	mu   sync.Mutex
	over time.Time // guarded by mu; not zero: when it must be over
}

// Close ends the turn of a log-in that came to nothing.
func (c *wireConn) Close() error {
	c.leave()
	return c.Conn.Close()
}

// give gives the connection its last time.
func (c *wireConn) give(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over.IsZero() {
		c.over = time.Now().Add(d)
		_ = c.Conn.SetDeadline(c.over) // it fails on what is closed
	}
}

func (c *wireConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.note(err)
	return n, err
}

func (c *wireConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.note(err)
	return n, err
}

func (c *wireConn) note(err error) {
	if err != nil && errors.Is(err, os.ErrDeadlineExceeded) {
		c.give(farewell)
	}
}

// SetDeadline gives no more time than there is.
func (c *wireConn) SetDeadline(t time.Time) error { return c.bounded(t, c.Conn.SetDeadline) }

// SetReadDeadline does so for reading.
func (c *wireConn) SetReadDeadline(t time.Time) error { return c.bounded(t, c.Conn.SetReadDeadline) }

// SetWriteDeadline does so for writing.
func (c *wireConn) SetWriteDeadline(t time.Time) error {
	return c.bounded(t, c.Conn.SetWriteDeadline)
}

func (c *wireConn) bounded(t time.Time, set func(time.Time) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.over.IsZero() && (t.IsZero() || t.After(c.over)) {
		t = c.over
	}
	return set(t)
}
