package regions

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// openConns knows the connections of a server that are open. It is safe for
// concurrent use.
type openConns struct {
	mu       sync.Mutex
	conns    map[net.Conn]*openConn // guarded by mu
	none     chan struct{}          // guarded by mu; not nil: to be closed when there are none
	farewell []byte                 // guarded by mu; not nil: idle connections are dismissed
}

// openConn is one connection.
type openConn struct {
	net.Conn

	mu    sync.Mutex
	http1 bool  // guarded by mu; known once it has a call
	use   usage // guarded by mu
}

// usage is what a connection is used for.
type usage uint8

const (
	// unused: nothing was ever sent on it.
	unused usage = iota
	// busy: a call is served. HTTP/2 is always busy: net/http takes leave of it
	// without a failed call.
	busy
	// idle: the next call may come, or be on its way.
	idle
	// dismissed: whatever comes has been answered.
	dismissed
)

// ofConn is the key of a call's connection in its context.
type ofConn struct{}

// know is an http.Server's ConnContext.
func (o *openConns) know(ctx context.Context, conn net.Conn) context.Context {
	known := &openConn{Conn: conn}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.conns == nil {
		o.conns = make(map[net.Conn]*openConn)
	}
	o.conns[conn] = known
	return context.WithValue(ctx, ofConn{}, known)
}

// track is an http.Server's ConnState.
func (o *openConns) track(conn net.Conn, state http.ConnState) {
	o.mu.Lock()
	known := o.conns[conn]
	if state == http.StateClosed || state == http.StateHijacked {
		delete(o.conns, conn)
		o.tellLocked()
	}
	o.mu.Unlock()
	switch state {
	case http.StateActive:
		known.serves()
	case http.StateIdle:
		known.rests()
		o.dismissLate(known)
	}
}

// dismissLate dismisses a connection that has become idle after the others were
// dismissed. It looks for that only now, or both might pass it by.
func (o *openConns) dismissLate(c *openConn) {
	o.mu.Lock()
	farewell := o.farewell
	o.mu.Unlock()
	if farewell != nil {
		c.dismiss(farewell)
	}
}

func (o *openConns) tellLocked() {
	if len(o.conns) == 0 && o.none != nil {
		close(o.none)
		o.none = nil
	}
}

// ended returns a channel that is closed when no connection is open. Call it
// once, when no new one can come.
func (o *openConns) ended() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	none := make(chan struct{})
	o.none = none
	o.tellLocked()
	return none
}

// closeUnused closes the connections on which nothing was ever sent, and those
// whose callers had their farewell and do not hang up. A server
// that shuts down waits for them for seconds, as if they had a call in flight;
// clients that keep spare connections would hold up every drain.
func (o *openConns) closeUnused() {
	for _, c := range o.all() {
		c.closeUnused()
	}
}

// dismiss dismisses the connections that are idle, and from now on those that
// become it.
func (o *openConns) dismiss(farewell []byte) {
	o.mu.Lock()
	o.farewell = farewell
	o.mu.Unlock()
	for _, c := range o.all() {
		c.dismiss(farewell)
	}
}

func (o *openConns) all() []*openConn {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := make([]*openConn, 0, len(o.conns))
	for _, c := range o.conns {
		all = append(all, c)
	}
	return all
}

// serves is told when the head of a call has come, and when HTTP/2 begins.
func (c *openConn) serves() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.use != dismissed {
		c.use = busy
	}
}

// rests is told when no call is served.
func (c *openConn) rests() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.use == busy && c.http1 {
		c.use = idle
	}
}

// begin reports whether a call may be served. One that came after the farewell
// has its answer.
func (c *openConn) begin(r *http.Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.http1 = r.ProtoMajor == 1
	return c.use != dismissed
}

func (c *openConn) isUnused() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.use == unused
}

func (c *openConn) closeUnused() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.use == unused || c.use == dismissed {
		_ = c.Close() // nothing was begun on it that has no answer
	}
}

// farewellTimeout is far more than it takes to hand a few bytes to the kernel.
const farewellTimeout = 100 * time.Millisecond

// dismiss says farewell on a connection on which nothing is served, and that
// nothing more will be said. Its other end closes it.
func (c *openConn) dismiss(farewell []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.use == busy || c.use == dismissed {
		return
	}
	if _, ok := c.Conn.(*tls.Conn); ok && c.use == unused {
		_ = c.Close() // who shakes hands has not called yet
		return
	}
	c.use = dismissed
	_ = c.SetWriteDeadline(time.Now().Add(farewellTimeout)) // it is open, or who cares
	_, err := c.Write(farewell)
	if half, ok := c.Conn.(interface{ CloseWrite() error }); err == nil && ok {
		_ = half.CloseWrite() // it may be closed by now
	}
}
