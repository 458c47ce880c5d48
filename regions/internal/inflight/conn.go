package inflight

import (
	"bytes"
	"container/list"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// Estimates of the memory that net/http holds before it calls the handler.
const (
	// fieldBytes is the cost of a header field besides its text. A queued HTTP/2 control frame costs about as much.
	fieldBytes = 128
	// headerBlockBytes is the cost of an HTTP/2 header until the handler measures the header. The size on the wire
	// says little, because a few compressed bytes can expand to 64 KiB. If net/http itself rejects the
	// request as malformed, the connection keeps this charge.
	headerBlockBytes = 384 << 10
	// freeBufferBytes is the size of the largest HTTP/2 frame or header that leaves no charge. A connection keeps its
	// largest read buffers until it closes.
	freeBufferBytes = 4 << 10
	// freeKeptBytes is the size of an HTTP/2 connection's write buffers and queues that leaves no charge.
	freeKeptBytes = 24 << 10
	// streamQueueBytes is the cost of a stream's write queue, which its connection keeps for reuse.
	streamQueueBytes = 160
	// connBytes is the memory of an HTTP/2 connection without requests.
	connBytes = 64 << 10
	// writeBufferBytes is the size of the buffer in which net/http collects outgoing HTTP/2 frames.
	writeBufferBytes = 4 << 10
	// maxRecordBytes is the size of the largest TLS record, and of the largest HTTP/2 frame that the server reads.
	maxRecordBytes = 16 << 10
	// freeHandshakeBytes is the input of a TLS handshake that has no charge. A browser sends about as much.
	freeHandshakeBytes = 2 << 10
	// handshakeFactor is the cost of each further byte. crypto/tls splits a ClientHello into growing lists of tiny items.
	handshakeFactor = 64
	// maxHandshakeBytes is the input beyond which a TLS handshake closes its connection. A browser that must repeat
	// its ClientHello sends up to 5 KiB.
	maxHandshakeBytes = 6 << 10
)

// WindowBytes must be the server's HTTP/2 flow-control window, both for a connection and for a stream.
const WindowBytes = 64 << 10

// maxFields is the number of header fields beyond which a request closes its connection, before net/http parses them.
const maxFields = 256

// maxReadAhead limits one read of HTTP/1.1. The read that ends a request can include header fields of the next
// request, and net/http parses those fields without a charge.
const maxReadAhead = 1 << 10

// listener returns connections that charge a Budget. It also terminates TLS, because a conn must see the plaintext.
type listener struct {
	net.Listener
	budget *Budget
	tls    *tls.Config // nil for plaintext
}

func (l listener) Accept() (net.Conn, error) {
	for {
		socket, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		c := &conn{Conn: socket, socket: socket, budget: l.budget}
		if l.tls != nil {
			c.Conn = tls.Server(tlsMeter{socket, c}, l.tls)
		}
		if l.budget.admit(c) {
			return c, nil
		}
		socket.Close()
	}
}

// tlsMeter limits input that yields no plaintext. Even after the handshake, crypto/tls parses a handshake message of
// up to 256 KiB before rejecting it.
type tlsMeter struct {
	net.Conn
	owner *conn
}

func (m tlsMeter) Read(p []byte) (int, error) {
	c := m.owner
	size := freeBufferBytes // small reads keep the buffer of crypto/tls small
	if !c.secured {
		size = 512 // the request that follows a handshake must not count as part of the handshake
	}

	n, err := m.Conn.Read(p[:min(len(p), size)])
	c.encrypted += n
	if !c.secured && !c.chargeHandshake() {
		return 0, net.ErrClosed
	}
	if c.encrypted > maxRecordBytes+2*freeBufferBytes {
		c.budget.recordDrop()
		return 0, net.ErrClosed
	}
	return n, err
}

// conn is a connection that charges for the input that has not yet reached a handler.
type conn struct {
	net.Conn          // carries plaintext
	socket   net.Conn // below TLS
	budget   *Budget
	network  *network
	trusted  bool // the client is a trusted proxy

	writing   atomic.Bool                  // a Write is in progress
	hasStream atomic.Bool                  // a stream is exempt from the charge, see Exempt
	output    atomic.Pointer[frameScanner] // follows the server's frames; nil unless the connection is HTTP/2

	// Only Read uses these fields.
	encrypted int           // bytes that TLS has read since the last plaintext
	secured   bool          // the TLS handshake has succeeded
	handshake int           // the charge for the TLS handshake
	buffers   int           // the charge for read buffers
	opening   []byte        // the first bytes, up to the length of the preface
	frames    *frameScanner // nil unless the connection is HTTP/2
	following int           // frames since the last request began
	padded    int           // DATA frames with padding so far
	message   int           // the size of the current frame with its continuations

	// Budget.mu guards these fields.
	held    int           // the sum of all charges
	pending int           // the charge for requests outside the handler
	queued  int           // the charge for frames that arrived during a Write, until their answers are sent
	kept    int           // the charge for write buffers and queues, see keepLocked
	unread  int           // the charge for HTTP/2 bodies that no handler has read, see addUnreadLocked
	streams int           // the open HTTP/2 requests
	fields  int           // the header lines of the current HTTP/1.1 request
	evicted int           // what the connection held at its eviction, until Close
	holder  *list.Element // in Budget.holders while held is not 0
	busy    bool          // the header of the current HTTP/1.1 request is complete
	idle    *time.Timer   // closes the connection; nil until the connection is first idle
	closed  bool

	lastStream uint32 // the highest HTTP/2 stream id that Read has passed on
	canLinger  bool   // the connection is HTTP/2, and net/http has not released it
	lingers    bool   // the connection counts in network.lingering
}

func (c *conn) Read(p []byte) (int, error) {
	if len(c.opening) == 0 { // a new connection of a paused network waits before TLS and HTTP/2 allocate their buffers
		c.budget.mu.Lock()
		c.awaitRoomLocked()
		c.budget.mu.Unlock()
	}

	if c.frames == nil && !c.trusted {
		p = p[:min(len(p), maxReadAhead)]
	}

	n, err := c.readPlaintext(p)
	if notTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok && notTLS.Conn != nil {
		_, _ = io.WriteString(c.socket, "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
		c.socket.Close()
	}

	if n > 0 {
		c.encrypted = 0
	}

	skipped := min(n, len(preface)-len(c.opening))
	c.opening = append(c.opening, p[:skipped]...)
	if skipped > 0 && string(c.opening) == preface {
		c.output.Store(&frameScanner{onFrame: c.noticeGoAway})
	}

	input := p[skipped:n]
	if len(input) == 0 {
		return n, err
	}

	if c.frames == nil && string(c.opening) == preface {
		c.frames = &frameScanner{onFrame: c.chargeFrame}
		if !c.trusted {
			c.frames.countFields()
		}
	}
	acceptable := c.frames == nil || c.frames.scan(input)

	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()

	if c.frames == nil && !c.busy {
		c.awaitRoomLocked()
		c.setLocked(&c.pending, c.pending+2*n+fieldBytes*bytes.Count(input, []byte("\n")))

		header, _, _ := bytes.Cut(input, []byte("\r\n\r\n"))
		c.fields += bytes.Count(header, []byte("\n"))
		acceptable = c.fields <= maxFields || c.trusted
	}

	if c.frames != nil && c.lastStream == 0 && c.network.lingering >= maxLingering && !c.trusted {
		acceptable = false
	}
	if !acceptable && !c.closed {
		c.budget.evictLocked(c)
	}
	if c.closed {
		return 0, net.ErrClosed // TLS may have buffered more requests
	}

	if c.frames != nil {
		c.lastStream = c.frames.lastStream
		c.canLinger = true
	}
	return n, err
}

// readPlaintext first completes the TLS handshake, if there is one, and ends its charge.
func (c *conn) readPlaintext(p []byte) (int, error) {
	if secure, ok := c.Conn.(*tls.Conn); ok && !c.secured {
		if err := secure.Handshake(); err != nil { //nolint:noctx // net/http has set a read deadline
			return 0, err
		}
		c.secured = true
		c.set(&c.handshake, 0)
	}
	return c.Conn.Read(p)
}

// chargeHandshake charges for the input of a TLS handshake before crypto/tls parses it. It returns false if c is closed.
func (c *conn) chargeHandshake() bool {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()

	limit := maxHandshakeBytes
	if c.network.pause != nil {
		limit = freeBufferBytes // a handshake that waited would keep its buffers, even after the client has left
	}
	if c.encrypted > limit && !c.closed {
		c.budget.evictLocked(c)
	}
	if c.encrypted > freeHandshakeBytes {
		c.setLocked(&c.handshake, handshakeFactor*(c.encrypted-freeHandshakeBytes))
	}
	return !c.closed
}

func (c *conn) chargeFrame(kind byte, size int) {
	c.following++
	if kind == headersFrame {
		c.following = 0
	}
	if c.following > freeFrames && !c.trusted {
		c.throttle()
	}

	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()

	if kind == headersFrame || c.queued > 2*freeBufferBytes {
		c.awaitRoomLocked()
	}
	if c.trusted {
		return // a proxy writes its own frames, and must not keep charges for its clients' malformed requests
	}

	if kind == headersFrame {
		c.setLocked(&c.pending, c.pending+headerBlockBytes)
	}
	if kind == dataFrame {
		c.addUnreadLocked(min(size, maxRecordBytes))
	}
	if kind == dataFrame && c.frames.header[4]&paddedFlag != 0 {
		// net/http refunds padding with a WINDOW_UPDATE frame. Behind a blocked reply, those frames queue without a limit.
		c.padded++
		c.keepLocked(fieldBytes * c.padded)
	}
	if c.writing.Load() { // net/http queues its answer, such as that to a PING, until the client reads
		c.setLocked(&c.queued, c.queued+fieldBytes)
		c.keepLocked(c.queued)
	}

	if kind != continuationFrame {
		c.message = 0
	}
	c.message += min(size, maxRecordBytes)
	c.setLocked(&c.buffers, max(c.buffers, 6*(c.message-freeBufferBytes))) // TLS, the frame reader and two HPACK decoders have buffers
}

// addUnreadLocked changes the charge for buffered HTTP/2 bodies.
// The server discards bodies without notice, so the charge is at most what the open requests can buffer.
func (c *conn) addUnreadLocked(size int) {
	requests := c.streams + c.pending/headerBlockBytes
	c.setLocked(&c.unread, min(max(c.unread+size, 0), requests*WindowBytes))
}

// keepLocked charges for a write buffer or queue of HTTP/2 until the connection closes. net/http never shrinks them.
func (c *conn) keepLocked(size int) {
	if !c.trusted {
		c.setLocked(&c.kept, max(c.kept, size-freeKeptBytes))
	}
}

// throttle waits until extraFrameRate admits a frame. It charges for the whole connection meanwhile, because the client
// may have left. Otherwise closed connections with unread frames would pile up.
func (c *conn) throttle() {
	delay := c.budget.extraFrames.Reserve().Delay()
	if delay == 0 {
		return
	}

	var charge int
	c.set(&charge, connBytes)
	<-time.After(delay)
	c.set(&charge, 0)
}

// awaitRoomLocked waits until the connection may read another request.
func (c *conn) awaitRoomLocked() {
	if c.budget.held > nodeBytes/2 && c.held > heavyBytes && !c.trusted {
		c.backOffLocked()
	}

	for !c.closed {
		switch {
		case c.network.pause != nil:
			c.network.resumed.Wait()
		case c.budget.closing > maxClosingBytes && c.held > 0 && !c.trusted:
			c.backOffLocked()
		default:
			return
		}
	}
}

func (c *conn) backOffLocked() {
	c.budget.mu.Unlock()
	defer c.budget.mu.Lock()
	<-time.After(backoff)
}

// setLocked changes one of the charges of c, or of a request on c.
func (c *conn) setLocked(charge *int, size int) {
	c.budget.chargeLocked(c, size-*charge)
	*charge = size
}

func (c *conn) set(charge *int, size int) {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	c.setLocked(charge, size)
}

func (c *conn) Write(p []byte) (int, error) {
	if output := c.output.Load(); output != nil {
		output.scan(p)
	}

	c.writing.Store(true)
	n, err := c.Conn.Write(p)
	c.writing.Store(false)

	if len(p) < writeBufferBytes { // net/http flushes a partly filled buffer only when its queue is empty
		c.set(&c.queued, 0)
	}
	return n, err
}

// noticeGoAway runs for each HTTP/2 frame that the server sends.
func (c *conn) noticeGoAway(kind byte, _ int) {
	if kind == goAway {
		c.budget.mu.Lock()
		defer c.budget.mu.Unlock()
		c.lingerLocked()
	}
}

// lingerLocked counts an ending HTTP/2 connection towards maxLingering, until net/http releases the connection.
func (c *conn) lingerLocked() {
	if c.canLinger && !c.lingers {
		c.lingers = true
		c.network.lingering++
	}
}

func (c *conn) Close() error {
	err := c.Conn.Close()

	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()

	c.budget.removeLocked(c)
	c.lingerLocked()
	c.budget.closing -= c.evicted
	c.evicted = 0
	return err
}

// closeIdle closes an idle connection. An HTTP/2 client first gets a GOAWAY frame, from which the client learns that a
// request on its way was not started.
func (c *conn) closeIdle() {
	c.budget.mu.Lock()
	c.budget.removeLocked(c) // Read passes on no further request
	lastStream := c.lastStream
	c.budget.mu.Unlock()

	if lastStream > 0 {
		_ = c.SetWriteDeadline(time.Now().Add(backoff))
		_, _ = c.Conn.Write(goAwayFrame(lastStream)) // the client may have left
	}
	_ = c.Close()
}

// CloseWrite lets the server end a connection without the loss of the last response.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
