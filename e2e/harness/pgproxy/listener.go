package pgproxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"
)

// Listener accepts PostgreSQL clients, and can end all their connections. It is safe for concurrent use after Listen.
type Listener struct {
	socket  net.Listener
	stop    context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	closed bool                  // guarded by mu
	conns  map[net.Conn]struct{} // guarded by mu
}

// Listen calls serve for each client, in a goroutine of its own. Only Close stops the listener; ctx limits only the start.
func (l *Listener) Listen(ctx context.Context, addr string, serve func(context.Context, net.Conn)) (err error) {
	l.socket, err = new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return fmt.Errorf("listening for PostgreSQL clients: %w", err)
	}

	l.conns = map[net.Conn]struct{}{}
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	l.running.Go(func() { l.accept(ctx, serve) })
	return nil
}

func (l *Listener) accept(ctx context.Context, serve func(context.Context, net.Conn)) {
	for {
		conn, err := l.socket.Accept()
		if err != nil || !l.track(conn) {
			return // Close was called
		}

		l.running.Go(func() {
			defer l.untrack(conn)
			serve(ctx, conn)
		})
	}
}

// Addr returns the "host:port" that clients connect to.
func (l *Listener) Addr() string { return l.socket.Addr().String() }

// ResetAll closes all client and server connections with a TCP reset.
func (l *Listener) ResetAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for conn := range l.conns {
		Reset(conn)
	}
}

// Close closes all connections and waits for their goroutines.
func (l *Listener) Close() error {
	l.mu.Lock()
	l.closed = true
	l.stop()
	err := l.socket.Close()
	for conn := range l.conns {
		_ = conn.Close()
	}
	l.mu.Unlock()

	l.running.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// track registers conn for Close and ResetAll. If the listener is already closed, track closes conn
// and returns false.
func (l *Listener) track(conn net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.closed {
		_ = conn.Close()
		return false
	}

	l.conns[conn] = struct{}{}
	return true
}

// untrack closes and unregisters conn.
func (l *Listener) untrack(conn net.Conn) {
	_ = conn.Close()

	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, conn)
}

// Reset closes a connection with a TCP reset (RST).
func Reset(conn net.Conn) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = conn.Close()
}

// ReceiveStartup declines encryption and returns the client's startup message or cancel request.
func ReceiveStartup(client net.Conn) (pgproto3.FrontendMessage, error) {
	// This temporary decoder cannot swallow later messages, because the client sends nothing more until the server has
	// answered the startup message.
	decoder := pgproto3.NewBackend(client, client)
	for {
		msg, err := decoder.ReceiveStartupMessage()
		if err != nil {
			return nil, err
		}

		switch msg.(type) {
		case *pgproto3.SSLRequest, *pgproto3.GSSEncRequest:
			if _, err := client.Write([]byte{'N'}); err != nil {
				return nil, err
			}
		default:
			return msg, nil
		}
	}
}
