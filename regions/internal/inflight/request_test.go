package inflight

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

// oneConn is a listener that accepts one connection.
type oneConn struct {
	net.Listener
	next net.Conn
}

func (*oneConn) Close() error { return nil }

func (l *oneConn) Accept() (net.Conn, error) {
	if c := l.next; c != nil {
		l.next = nil
		return c, nil
	}
	return nil, net.ErrClosed
}

// The client makes net/http panic, see Budget.Serve. synctest fails the test if a goroutine stays blocked.
func TestPanicOfHTTP2ServerLeavesNoGoroutine(t *testing.T) {
	t.Parallel()
	const victim, other = 1, 3       // stream ids
	const post, get = "\x83", "\x82" // HPACK
	for _, method := range []string{post, get} {
		synctest.Test(t, func(*testing.T) {
			server := &http.Server{
				Handler: Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					if r.Method == http.MethodPost {
						_, _ = io.Copy(io.Discard, r.Body)
					}
				})),
				Protocols:   new(http.Protocols),
				HTTP2:       &http.HTTP2Config{MaxReceiveBufferPerConnection: WindowBytes},
				ReadTimeout: time.Second,
				IdleTimeout: time.Minute,
				ConnContext: func(ctx context.Context, _ net.Conn) context.Context { return ctx },
				ConnState:   func(net.Conn, http.ConnState) {},
			}
			server.Protocols.SetUnencryptedHTTP2(true)
			client, socket := net.Pipe() // the server's first write blocks
			defer client.Close()
			_ = New(nil, nil).Serve(server, &oneConn{next: socket})

			_, _ = io.WriteString(client, preface)
			frames := http2.NewFramer(client, nil)
			frames.AllowIllegalWrites = true
			_ = frames.WriteSettings()
			_ = frames.WriteRawFrame(headersFrame, 4, victim, []byte(method+"\x86\x84\x00\x06expect\x0c100-continue"))
			_ = frames.WriteData(victim, false, make([]byte, 1000))
			_ = frames.WriteRawFrame(headersFrame, 4, other, []byte(get+"\x86\x84"))
			synctest.Wait()
			_ = frames.WriteData(other, false, make([]byte, 64_000))

			// Each of these frames queues an RST_STREAM. The victim's is the first that does not fit the write buffer.
			for range 314 {
				_ = frames.WriteWindowUpdate(5, 0)
			}
			_ = frames.WriteWindowUpdate(victim, 0)
			synctest.Wait()
			_, _ = io.Copy(io.Discard, client)
		})
	}
}
