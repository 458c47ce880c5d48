package testkit

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// pipeCapacity is the number of unread bytes at which Write blocks. It is large because a blocked Write can hang a
// test: other goroutines then wait for the writer's TLS or HTTP/2 mutex, and a wait for a mutex stops the fake clock of
// testing/synctest.
const pipeCapacity = 1 << 20

// pipe is one direction of a connection. The network's mutex guards it.
type pipe struct {
	link     link
	changed  sync.Cond
	segments []segment
	unread   int // bytes in segments

	writerClosed bool
	readerClosed bool
	rejected     bool // bytes have reached the closed reader, so further writes fail
	lostBytes    bool // a black hole has dropped bytes, so no later bytes can be delivered
	reset        bool
}

// segment holds the bytes of one Write. A segment without bytes marks the end of the stream.
type segment struct {
	data    []byte
	arrival time.Time
}

func (n *Network) newPipe(l link) *pipe {
	return &pipe{link: l, changed: sync.Cond{L: &n.mu}}
}

// waitLocked blocks until the pipe changes or one of the given times comes. It ignores zero times.
func (p *pipe) waitLocked(times ...time.Time) {
	times = slices.DeleteFunc(times, time.Time.IsZero)
	if len(times) > 0 {
		timer := time.AfterFunc(time.Until(slices.MinFunc(times, time.Time.Compare)), func() {
			p.changed.L.Lock()
			defer p.changed.L.Unlock()
			p.changed.Broadcast()
		})
		defer timer.Stop()
	}

	p.changed.Wait()
}

// conn is one end of a connection. The network's mutex guards it.
type conn struct {
	network                     *Network
	local, remote               net.Addr
	in, out                     *pipe
	readDeadline, writeDeadline time.Time
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) Read(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()

	for {
		if err := c.errLocked(c.readDeadline); err != nil {
			return 0, opError("read", err)
		}

		switch {
		case len(c.in.segments) == 0 || c.network.faults[c.in.link] == Stall:
			c.in.waitLocked(c.readDeadline)
		case c.in.segments[0].arrival.After(time.Now()):
			c.in.waitLocked(c.readDeadline, c.in.segments[0].arrival)
		default:
			return c.in.takeLocked(b)
		}
	}
}

func (p *pipe) takeLocked(b []byte) (int, error) {
	first := &p.segments[0]
	if first.data == nil {
		return 0, io.EOF
	}

	n := copy(b, first.data)
	first.data = first.data[n:]
	if len(first.data) == 0 {
		p.segments = p.segments[1:]
	}

	p.unread -= n
	p.changed.Broadcast()
	return n, nil
}

func (c *conn) Write(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()

	for {
		if err := c.errLocked(c.writeDeadline); err != nil {
			return 0, opError("write", err)
		}

		switch {
		case c.out.writerClosed || c.out.rejected:
			return 0, opError("write", syscall.EPIPE)
		case c.out.readerClosed:
			c.out.rejected = true // as in TCP, the first write to a closed connection succeeds
			return len(b), nil
		case len(b) == 0:
			return 0, nil
		case c.out.unread < pipeCapacity:
			c.sendLocked(slices.Clone(b))
			return len(b), nil
		}

		c.out.waitLocked(c.writeDeadline)
	}
}

func (c *conn) sendLocked(data []byte) {
	if c.out.lostBytes || c.network.faults[c.out.link] == BlackHole {
		c.out.lostBytes = true
		return
	}

	c.out.segments = append(c.out.segments, segment{data, time.Now().Add(c.network.latency)})
	c.out.unread += len(data)
	c.out.changed.Broadcast()
}

func (c *conn) errLocked(deadline time.Time) error {
	switch {
	case c.in.readerClosed:
		return net.ErrClosed
	case c.in.reset:
		return syscall.ECONNRESET
	case !deadline.IsZero() && !deadline.After(time.Now()):
		return os.ErrDeadlineExceeded
	default:
		return nil
	}
}

// CloseWrite ends the outgoing stream. The other end reads io.EOF, and can still reply.
func (c *conn) CloseWrite() error { return c.update(c.closeWriteLocked) }

func (c *conn) closeWriteLocked() {
	if !c.out.writerClosed {
		c.out.writerClosed = true
		c.sendLocked(nil)
	}
}

func (c *conn) Close() error {
	return c.update(func() {
		c.closeWriteLocked()
		c.in.readerClosed = true
		c.network.conns = slices.DeleteFunc(c.network.conns, func(open *conn) bool { return open == c })
	})
}

func (c *conn) SetDeadline(t time.Time) error {
	return c.update(func() {
		c.readDeadline = t
		c.writeDeadline = t
	})
}

func (c *conn) SetReadDeadline(t time.Time) error { return c.update(func() { c.readDeadline = t }) }

func (c *conn) SetWriteDeadline(t time.Time) error { return c.update(func() { c.writeDeadline = t }) }

// update changes an open connection, and wakes the goroutines that are blocked on the connection.
func (c *conn) update(change func()) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()

	if c.in.readerClosed {
		return net.ErrClosed
	}

	change()
	c.wakeLocked()
	return nil
}

func (c *conn) resetLocked() {
	c.in.reset = true
	c.out.reset = true
	c.wakeLocked()
}

func (c *conn) wakeLocked() {
	c.in.changed.Broadcast()
	c.out.changed.Broadcast()
}
