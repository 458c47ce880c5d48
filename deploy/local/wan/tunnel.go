package wan

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxChunkBytes = 32 << 10
	// maxChunksInFlight limits each direction of a connection to 16 MiB of delayed data.
	// At the limit the sender blocks, as it does on a full TCP window.
	maxChunksInFlight = 512
)

// chunk is data that waits for its delay to pass. A chunk with nil data marks the end of the stream.
type chunk struct {
	data []byte
	sent time.Time
}

// tunnel is one proxied connection from a client to a target.
type tunnel struct {
	client            *net.TCPConn
	clientReader      *bufio.Reader
	target            string
	response          io.Writer // receives the response to CONNECT
	outbound, inbound *link
	abort             context.CancelFunc // resets the connections to the client and the target
	connected         atomic.Bool
}

// run connects to the target and copies data in both directions. It returns when both
// directions have ended, when one direction fails, or when ctx ends.
func (t *tunnel) run(ctx context.Context) {
	toTarget := make(chan chunk, maxChunksInFlight)
	var wg sync.WaitGroup
	defer wg.Wait()

	// Start reading from the client before connecting to the target. Connecting blocks while the link between the
	// regions is cut, and only a read can detect that the client has disconnected in the meantime.
	wg.Go(func() {
		if err := enqueue(ctx, t.clientReader, toTarget); err != nil || !t.connected.Load() {
			t.abort()
		}
	})

	t.abortOnError(t.relay(ctx, toTarget))
}

func (t *tunnel) abortOnError(err error) {
	if err != nil {
		t.abort()
	}
}

// relay connects to the target, delivers the client's data, and returns the target's data to the client.
func (t *tunnel) relay(ctx context.Context, toTarget <-chan chunk) error {
	target, err := t.connect(ctx)
	if err != nil {
		return err
	}
	defer target.Close()
	defer context.AfterFunc(ctx, func() { reset(target) })()

	toClient := make(chan chunk, maxChunksInFlight)
	var wg sync.WaitGroup
	wg.Go(func() { t.abortOnError(deliver(ctx, t.outbound, toTarget, target)) })
	wg.Go(func() { t.abortOnError(enqueue(ctx, target, toClient)) })
	wg.Go(func() { t.abortOnError(deliver(ctx, t.inbound, toClient, t.client)) })
	wg.Wait()
	return nil
}

// connect dials the target and responds to the client. It takes one round trip, as a TCP handshake does.
func (t *tunnel) connect(ctx context.Context) (*net.TCPConn, error) {
	if err := t.outbound.awaitArrival(ctx, time.Now()); err != nil {
		return nil, err
	}

	conn, dialErr := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "tcp", t.target)
	if err := t.inbound.awaitArrival(ctx, time.Now()); err != nil {
		if conn != nil {
			_ = conn.Close()
		}
		return nil, err
	}
	if dialErr != nil {
		respond(t.response, http.StatusBadGateway)
		return nil, errors.Join(dialErr, t.client.Close()) // a reset could discard the response, so close cleanly first
	}

	t.connected.Store(true)
	respond(t.response, http.StatusOK)
	return conn.(*net.TCPConn), nil //nolint:forcetypeassert // the network is "tcp"
}

// enqueue reads src to its end, and queues each chunk with the time at which it was read.
func enqueue(ctx context.Context, src io.Reader, queue chan<- chunk) error {
	buf := make([]byte, maxChunkBytes)
	for {
		n, err := src.Read(buf) // a TCP connection returns data or an error, never both
		next := chunk{sent: time.Now()}
		if err == nil {
			next.data = bytes.Clone(buf[:n])
		} else if !errors.Is(err, io.EOF) {
			return err
		}

		select {
		case queue <- next:
		case <-ctx.Done():
			return ctx.Err()
		}
		if next.data == nil {
			return nil
		}
	}
}

// deliver writes each queued chunk to dst once the link's simulated delay has passed and the link is not cut. At the
// end of the stream it closes dst for writing only, so that data can still flow in the other direction.
func deliver(ctx context.Context, l *link, queue <-chan chunk, dst *net.TCPConn) error {
	for {
		var next chunk
		select {
		case next = <-queue:
		case <-ctx.Done():
			return ctx.Err()
		}

		if err := l.awaitArrival(ctx, next.sent); err != nil {
			return err
		}

		if next.data == nil {
			return dst.CloseWrite()
		}
		if _, err := dst.Write(next.data); err != nil {
			return err
		}
	}
}
