package fakecockroach

import (
	"bufio"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"likewise/e2e/harness/pgproxy"
)

// serve handles one client connection until it closes.
func (s *Server) serve(ctx context.Context, conn net.Conn) {
	start, err := pgproxy.ReceiveStartup(conn)
	if err != nil {
		return
	}

	if request, ok := start.(*pgproto3.CancelRequest); ok {
		s.cancel(ctx, request)
		return
	}

	startup, ok := start.(*pgproto3.StartupMessage)
	if !ok {
		return
	}

	in := bufio.NewReader(conn)
	sess, refused := s.open(ctx, conn, pgproto3.NewBackend(in, conn), startup.Parameters)
	if refused != nil {
		_, _ = conn.Write(refused.encode(nil))
		return
	}
	if sess == nil {
		return // the client has disconnected
	}

	sess.in = in
	defer sess.backendConn.Close()
	sess.run(ctx)
}

// open logs in to PostgreSQL with the client's credentials and settings. It returns nil, nil
// if the client has disconnected.
func (s *Server) open(ctx context.Context, conn net.Conn, client *pgproto3.Backend, params map[string]string) (*session, *refusal) {
	if s.isDraining() {
		return nil, fatal(draining, "server is not accepting clients, try another node")
	}

	settings, refused := settingsOf(params)
	if refused != nil {
		s.recordRefusal(refused, "connect")
		return nil, refused
	}

	password, err := askPassword(client)
	if err != nil {
		return nil, nil
	}

	if active := s.matchRule("CONNECT"); active != nil && active.rule.Do.kind == fail {
		return nil, active.rule.Do.refusal
	}

	cfg, err := pgconn.ParseConfig(s.upstream)
	if err != nil {
		return nil, failure("connect", err)
	}
	cfg.User = params["user"]
	cfg.Password = password
	cfg.Database = params["database"]
	maps.Copy(cfg.RuntimeParams, settings)

	backend, err := connect(ctx, cfg)
	if err != nil {
		return nil, asFatal(err)
	}
	if err := s.ensureMetadata(ctx, cfg.Database); err != nil {
		_ = backend.Conn.Close()
		return nil, failure("connect", err)
	}

	sess := &session{
		gateway:     s,
		conn:        conn,
		client:      client,
		backendConn: backend.Conn,
		backend:     backend.Frontend,
		database:    cfg.Database,
		timeout:     parseTimeout(settings["statement_timeout"]),
		prepared:    map[string]*statement{},
		portals:     map[string]*statement{},
	}
	if err := sess.finishStartup(backend); err != nil {
		_ = backend.Conn.Close()
		return nil, nil
	}

	return sess, nil
}

// settingsOf returns the session variables of a startup message. It refuses unknown variables.
func settingsOf(params map[string]string) (map[string]string, *refusal) {
	settings := map[string]string{}
	for variable, value := range params {
		switch {
		case variable == "user" || variable == "database" || variable == "options" && value == "":
		case !isVariable(variable):
			return nil, fatal(unknownObject, "unrecognized configuration parameter %q", variable)
		default:
			settings[variable] = value
		}
	}
	return settings, nil
}

// askPassword requests the client's password, which PostgreSQL then checks.
func askPassword(client *pgproto3.Backend) (string, error) {
	client.Send(&pgproto3.AuthenticationCleartextPassword{})
	if err := client.Flush(); err != nil {
		return "", err
	}

	if err := client.SetAuthType(pgproto3.AuthTypeCleartextPassword); err != nil {
		return "", err
	}
	msg, err := client.Receive()
	if err != nil {
		return "", err
	}

	answer, ok := msg.(*pgproto3.PasswordMessage)
	if !ok {
		return "", errors.New("no password message")
	}
	return answer.Password, nil
}

// connect opens a PostgreSQL session and hijacks its connection. The connection closes when
// ctx ends, which interrupts any blocked read.
func connect(ctx context.Context, cfg *pgconn.Config) (*pgconn.HijackedConn, error) {
	bounded, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()

	conn, err := pgconn.ConnectConfig(bounded, cfg)
	if err != nil {
		return nil, err
	}
	if err := conn.SyncConn(bounded); err != nil {
		_ = conn.Close(bounded)
		return nil, err
	}

	backend, err := conn.Hijack()
	if err != nil {
		return nil, err
	}
	backend.Conn = closeWithContext(ctx, backend.Conn)
	return backend, nil
}

// contextConn is a connection that closes when a context ends.
type contextConn struct {
	net.Conn
	stop func() bool // stops watching the context
}

func closeWithContext(ctx context.Context, conn net.Conn) net.Conn {
	return contextConn{Conn: conn, stop: context.AfterFunc(ctx, func() { _ = conn.Close() })}
}

func (c contextConn) Close() error {
	c.stop()
	return c.Conn.Close()
}

// asFatal converts an error from connecting to PostgreSQL into a fatal refusal.
func asFatal(err error) *refusal {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		return fatal(pgErr.Code, "%s", pgErr.Message)
	}
	return fatal("08006", "%v", err)
}

// parseTimeout parses a timeout setting. A number without a unit means milliseconds.
func parseTimeout(text string) time.Duration {
	if d, err := time.ParseDuration(text); err == nil {
		return d
	}

	d, err := time.ParseDuration(strings.TrimSpace(text) + "ms")
	if err != nil {
		return 0
	}
	return d
}

// cancel forwards a cancel request and waits until PostgreSQL closes the connection.
func (s *Server) cancel(ctx context.Context, request *pgproto3.CancelRequest) {
	cfg, err := pgconn.ParseConfig(s.upstream)
	if err != nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, operationTimeout) // covers the dial, the write and the wait
	defer cancel()

	network, address := pgconn.NetworkAddress(cfg.Host, cfg.Port)
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return
	}
	conn = closeWithContext(ctx, conn)
	defer conn.Close()

	out, err := request.Encode(nil)
	if err != nil {
		return
	}
	_, _ = conn.Write(out)
	_, _ = io.Copy(io.Discard, conn)
}
