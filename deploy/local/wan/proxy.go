package wan

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
)

// proxy accepts the connections that leave one region.
type proxy struct {
	network  *Network
	region   string
	target   string // empty if each client names its target in a CONNECT request
	listener net.Listener
}

// run accepts connections until ctx ends.
func (p *proxy) run(ctx context.Context) error {
	var conns sync.WaitGroup
	defer conns.Wait()
	defer context.AfterFunc(ctx, func() { _ = p.listener.Close() })()

	for {
		conn, err := p.listener.Accept()
		switch {
		case err == nil:
			conns.Go(func() { p.serve(ctx, conn.(*net.TCPConn)) }) //nolint:forcetypeassert // the listener is TCP
		case ctx.Err() != nil:
			return nil
		default:
			return fmt.Errorf("proxy of region %q: %w", p.region, err)
		}
	}
}

// serve handles one client connection until the connection ends.
func (p *proxy) serve(ctx context.Context, client *net.TCPConn) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	defer client.Close()
	defer context.AfterFunc(ctx, func() { reset(client) })()

	t := &tunnel{client: client, clientReader: bufio.NewReader(client), target: p.target, response: io.Discard, abort: abort}
	if p.target == "" {
		req, err := http.ReadRequest(t.clientReader)
		if err != nil || req.Method != http.MethodConnect {
			respond(client, http.StatusBadRequest)
			return
		}
		t.target = req.Host
		t.response = client
	}

	region, ok := p.network.lookUp(t.target)
	if !ok {
		respond(t.response, http.StatusForbidden)
		return
	}

	t.outbound = p.network.link(p.region, region)
	t.inbound = p.network.link(region, p.region)
	t.run(ctx)
}

// respond writes the response to a CONNECT request. It ignores a write error,
// because the next use of the connection reports the error again.
func respond(client io.Writer, status int) {
	header := ""
	if status != http.StatusOK {
		header = "Content-Length: 0\r\nConnection: close\r\n"
	}
	fmt.Fprintf(client, "HTTP/1.1 %d %s\r\n%s\r\n", status, http.StatusText(status), header)
}

// reset closes a connection with a TCP reset, so that the other side reads an error and not a clean end of stream.
func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}
