package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"slices"
	"strconv"
	"time"

	"connectrpc.com/connect"
)

const (
	// callTimeout is longer than the longest deadline of a node.
	callTimeout = 35 * time.Second
	// maxIdleTime is how long an unused connection is kept. It is shorter than serve's default --idle-timeout.
	maxIdleTime = time.Minute
)

// apiConn is a minimal client for Connect's binary protocol over HTTP/1.1. It makes one call at a time.
// The benchmarks avoid net/http's client, which would take much of the CPU from the nodes on the same machine.
type apiConn struct {
	addr     string
	conn     net.Conn // nil before the first call
	lastUsed time.Time
	reader   *bufio.Reader
	buffer   []byte // holds the request, and then the response's body
}

// connPool holds one connection for each client.
type connPool []*apiConn

// newConnPool spreads the clients evenly over the servers. Each connection opens at its first call,
// and closes at the end of the run at the latest.
func (r *run) newConnPool(servers target) connPool {
	pool := make(connPool, r.flags.Clients)
	for client := range pool {
		pool[client] = &apiConn{addr: servers.addrs[client%len(servers.addrs)]}
	}
	r.onCleanup(func(context.Context) error {
		pool.close()
		return nil
	})
	return pool
}

func (p connPool) close() {
	for _, c := range p {
		c.close()
	}
}

func (c *apiConn) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// call sends a request message, and returns the response message, which is valid until the next call.
// The token may be empty. An error response becomes a *connect.Error.
func (c *apiConn) call(ctx context.Context, procedure, token string, message []byte) ([]byte, error) {
	if err := c.send(ctx, procedure, token, message); err != nil {
		return nil, fmt.Errorf("call %s at %s: %w", procedure, c.addr, err)
	}
	ok, err := c.readResponse()
	if err != nil {
		return nil, fmt.Errorf("read the response to %s from %s: %w", procedure, c.addr, err)
	}
	if !ok {
		return nil, decodeError(c.buffer)
	}
	return c.buffer, nil
}

func (c *apiConn) send(ctx context.Context, procedure, token string, message []byte) error {
	now := time.Now()
	if c.conn == nil || now.Sub(c.lastUsed) > maxIdleTime {
		c.close()
		conn, err := (&net.Dialer{Timeout: callTimeout}).DialContext(ctx, "tcp", c.addr)
		if err != nil {
			return err
		}
		c.conn, c.reader = conn, bufio.NewReader(conn)
	}
	c.lastUsed = now
	if err := c.conn.SetDeadline(now.Add(callTimeout)); err != nil {
		return err
	}
	c.buffer = c.buffer[:0]
	c.write("POST ", procedure, " HTTP/1.1\r\nHost: ", c.addr, "\r\nUser-Agent: likewise-bench\r\n")
	c.write("Content-Type: application/proto\r\nConnect-Protocol-Version: 1\r\n")
	if token != "" {
		c.write("Authorization: Bearer ", token, "\r\n")
	}
	c.write("Content-Length: ", strconv.Itoa(len(message)), "\r\n\r\n")
	c.buffer = append(c.buffer, message...)
	_, err := c.conn.Write(c.buffer)
	return err
}

// write appends text to the request.
func (c *apiConn) write(parts ...string) {
	for _, part := range parts {
		c.buffer = append(c.buffer, part...)
	}
}

// readResponse reads the response's body into c.buffer, and reports whether the status is 200.
func (c *apiConn) readResponse() (ok bool, err error) {
	statusLine, err := c.reader.ReadSlice('\n')
	if err != nil {
		return false, err
	}
	ok = bytes.HasPrefix(statusLine, []byte("HTTP/1.1 200 "))
	length, err := c.readHeaders()
	if err != nil {
		return false, err
	}
	if length >= 0 {
		c.buffer = slices.Grow(c.buffer[:0], length)[:length]
		_, err = io.ReadFull(c.reader, c.buffer)
		return ok, err
	}
	if c.buffer, err = io.ReadAll(httputil.NewChunkedReader(c.reader)); err != nil {
		return false, err
	}
	_, err = c.readHeaders() // a chunked body ends with trailers
	return ok, err
}

// readHeaders reads up to the next empty line. It returns the Content-Length, or -1 if that header is missing.
func (c *apiConn) readHeaders() (length int, err error) {
	length = -1
	for {
		line, err := c.reader.ReadSlice('\n')
		if line = bytes.TrimSpace(line); err != nil || len(line) == 0 {
			return length, err
		}
		if value, found := bytes.CutPrefix(line, []byte("Content-Length: ")); found { // net/http always spells it this way
			if length, err = strconv.Atoi(string(value)); err != nil {
				return 0, err
			}
		}
	}
}

// decodeError converts the body of Connect's error response to an error.
func decodeError(body []byte) error {
	var response struct {
		Code    connect.Code `json:"code"`
		Message string       `json:"message"`
	}
	if err := json.Unmarshal(body, &response); err != nil || response.Code == 0 {
		return fmt.Errorf("unexpected error response: %.200s", body)
	}
	return connect.NewError(response.Code, errors.New(response.Message))
}
