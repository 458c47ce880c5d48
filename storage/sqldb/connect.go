package sqldb

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"go.uber.org/zap"

	"likewise/storage/internal/pgsession"
)

// ConnectReason says why a process cannot connect to its database, or cannot use it.
type ConnectReason int

// The reasons why connecting to the database can fail. They come from the error's SQLSTATE or Go
// type, never from its message text.
const (
	// ReasonOther means that no more specific reason fits the database error; see the error's text.
	ReasonOther ConnectReason = iota
	// ReasonUnreachable means that no database answers at the address in time.
	ReasonUnreachable
	// ReasonStarting means that the database is starting or shutting down, and accepts no connections. A
	// retry may succeed.
	ReasonStarting
	// ReasonTLS means that TLS negotiation failed, or the certificate is invalid.
	ReasonTLS
	// ReasonWrongPassword means that authentication failed because of an unknown user, a wrong password,
	// or a rule for the client's address.
	ReasonWrongPassword
	// ReasonNoDatabase means that the server holds no database of this name.
	ReasonNoDatabase
	// ReasonNoRights means that the user lacks a privilege on the database, the schema or a table.
	ReasonNoRights
	// ReasonTooManyConnections means that the server's or the user's connection limit is reached.
	ReasonTooManyConnections
	// ReasonReadOnly means that the server is a standby, or read-only.
	ReasonReadOnly
)

// description explains the reason to an operator.
func (r ConnectReason) description() string {
	switch r {
	case ReasonUnreachable:
		return "no database answers there"
	case ReasonStarting:
		return "the server does not accept connections now"
	case ReasonTLS:
		return "TLS negotiation failed"
	case ReasonWrongPassword:
		return "the user or the password was refused"
	case ReasonNoDatabase:
		return "there is no database of this name"
	case ReasonNoRights:
		return "the user lacks a right"
	case ReasonTooManyConnections:
		return "too many connections"
	case ReasonReadOnly:
		return "the server is a standby, or read-only"
	default:
		return "the server returned an error"
	}
}

// ConnectError means that a process cannot start on the configured database. Its text is
// one line, and contains neither the URL nor the password.
type ConnectError struct {
	Reason ConnectReason
	// Address, User and Database describe the connection attempt. Address is a comma-separated
	// list of host:port.
	Address, User, Database string
	// Missing lists the GRANT statements that give the missing rights, if these rights are known.
	Missing []string
	// Cause is the driver's error. It is nil if the node's own check found the problem, such as missing privileges.
	Cause error
}

func (e *ConnectError) Error() string {
	text := fmt.Sprintf("the database %q at %s, as user %q: %s", e.Database, e.Address, e.User, e.Reason.description())
	if detail := causeText(e.Cause); detail != "" {
		text += ": " + detail
	}
	return text
}

func (e *ConnectError) Unwrap() error { return e.Cause }

// causeText returns the part of an error that is safe to show: the server's or the
// network's message. The driver's own messages reveal the connection settings.
func causeText(err error) string {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		return OneLine(pgErr.Message) + " (SQLSTATE " + pgErr.Code + ")"
	}
	if verification, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return OneLine(verification.Error())
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return OneLine(dns.Error())
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return OneLine(op.Error())
	}
	return ""
}

// OneLine replaces each run of white space in text, including newlines, with one space.
func OneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// reasonOf classifies an error by its SQLSTATE or type, never by its text.
func reasonOf(err error) ConnectReason {
	if pgsession.IsRefusal(err) {
		return ReasonReadOnly
	}
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		return reasonOfState(pgErr.SQLState())
	}
	if isTLSError(err) {
		return ReasonTLS
	}
	if isNetworkError(err) {
		return ReasonUnreachable
	}
	return ReasonOther
}

func reasonOfState(state string) ConnectReason {
	switch state {
	case "28P01", "28000": // invalid_password, invalid_authorization_specification
		return ReasonWrongPassword
	case "3D000": // invalid_catalog_name
		return ReasonNoDatabase
	case "42501": // insufficient_privilege
		return ReasonNoRights
	case "53300": // too_many_connections
		return ReasonTooManyConnections
	case "25006": // read_only_sql_transaction
		return ReasonReadOnly
	case "57P03": // cannot_connect_now
		return ReasonStarting
	default:
		return ReasonOther
	}
}

func isTLSError(err error) bool {
	_, verification := errors.AsType[*tls.CertificateVerificationError](err)
	_, authority := errors.AsType[x509.UnknownAuthorityError](err)
	_, hostname := errors.AsType[x509.HostnameError](err)
	_, alert := errors.AsType[tls.AlertError](err)
	_, header := errors.AsType[tls.RecordHeaderError](err)

	return verification || authority || hostname || alert || header
}

func isNetworkError(err error) bool {
	_, network := errors.AsType[net.Error](err)
	return network || pgconn.Timeout(err) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// Target holds the address, user and schema of a database, so that connection errors can name them.
type Target struct {
	Config   *pgx.ConnConfig
	Timeouts Timeouts
	Schema   SchemaName
}

// connectError returns a ConnectError for the target.
func (t Target) connectError(reason ConnectReason, cause error) *ConnectError {
	return &ConnectError{
		Reason:   reason,
		Cause:    cause,
		Address:  t.address(),
		User:     t.Config.User,
		Database: t.Config.Database,
	}
}

// address lists the target's hosts without duplicates.
func (t Target) address() string {
	addrs := []string{joinHostPort(t.Config.Host, t.Config.Port)}
	for _, f := range t.Config.Fallbacks {
		if addr := joinHostPort(f.Host, f.Port); !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return strings.Join(addrs, ",")
}

func joinHostPort(host string, port uint16) string {
	_, addr := pgconn.NetworkAddress(host, port)
	return addr
}

// Explain converts a startup error into a ConnectError. If ctx is done or the server is
// too old, it returns a plain wrapped error instead.
func (t Target) Explain(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("connect to the database: %w", context.Cause(ctx))
	}
	if errors.Is(err, errTooOld) {
		return fmt.Errorf("the database at %s: %w", t.address(), err)
	}

	reason := reasonOf(err)
	if _, answered := errors.AsType[*pgconn.PgError](err); !answered && reason == ReasonOther {
		reason = ReasonUnreachable // the peer does not speak the PostgreSQL protocol
		if t.requiresTLS() && t.refusesTLS(ctx) {
			reason = ReasonTLS
		}
	}

	refused := t.connectError(reason, err)
	if reason == ReasonNoRights {
		refused.Missing = t.startupGrants(err)
	}
	return refused
}

// requiresTLS reports whether the configuration forbids plaintext connections.
func (t Target) requiresTLS() bool {
	isPlaintext := func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil }
	return t.Config.TLSConfig != nil && !slices.ContainsFunc(t.Config.Fallbacks, isPlaintext)
}

// refusesTLS reports whether the server rejects an SSLRequest. It sends its own request,
// because the driver has no error type for this rejection.
func (t Target) refusesTLS(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, t.Timeouts.Ping)
	defer cancel()

	network, addr := pgconn.NetworkAddress(t.Config.Host, t.Config.Port)
	conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
	if err != nil {
		return false
	}
	defer conn.Close()

	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return false
	}

	client := pgproto3.NewFrontend(conn, conn)
	client.Send(&pgproto3.SSLRequest{})
	if err := client.Flush(); err != nil {
		return false
	}

	answer := make([]byte, 1)
	_, err = io.ReadFull(conn, answer)
	return err == nil && answer[0] == 'N'
}

// detect connects and finds out whether the server is PostgreSQL or CockroachDB. On PostgreSQL it also returns, for
// each URL, a detector of connection poolers such as PgBouncer.
func (t Target) detect(ctx context.Context, cfg Config) (*Traits, map[string]*pgsession.PoolerDetector, error) {
	bounded, cancel := context.WithTimeoutCause(ctx, t.Timeouts.connectAndPing(), ErrNoAnswer)
	defer cancel()

	unprepared := t.Config.Copy()
	unprepared.DefaultQueryExecMode = pgx.QueryExecModeExec // a named statement would stay in a pooler's server session
	conn, err := logIn(bounded, pgsession.NewLimit(zap.NewNop()), unprepared)
	if err != nil {
		return nil, nil, t.Explain(ctx, err)
	}
	defer conn.Close(bounded) //nolint:errcheck // a failed close does not affect the detected dialect

	d, err := detectDialect(bounded, conn)
	if err != nil {
		return nil, nil, t.Explain(ctx, err)
	}
	if d.Name != PostgreSQL {
		return d, nil, nil
	}

	poolers := pgsession.PoolerDetectors(cfg.Log, cfg.URL, cfg.FollowerURL)
	if err := poolers[cfg.URL].Probe(bounded, conn.PgConn()); err != nil {
		return nil, nil, t.Explain(ctx, err)
	}
	return d, poolers, nil
}

// ErrNoAnswer means that the database did not answer a startup query in time.
var ErrNoAnswer = errors.New("the database did not answer in time")

// ReadOnlySQL returns "off" if the server accepts writes. It works on both databases.
const ReadOnlySQL = "SHOW transaction_read_only"

// checkWritable connects and checks that the database accepts writes.
func (db *DB) checkWritable(ctx context.Context) error {
	bounded, cancel := context.WithTimeoutCause(ctx, db.Timeouts.connectAndPing(), ErrNoAnswer)
	defer cancel()

	var readOnly string
	if err := db.Writes.QueryRow(bounded, ReadOnlySQL).Scan(&readOnly); err != nil {
		return db.Target.Explain(ctx, err)
	}
	if readOnly != "off" && !db.readOnly {
		return db.Target.connectError(ReasonReadOnly, nil)
	}

	return nil
}

// ErrNoSchema means that Likewise's schema is missing or incomplete.
var ErrNoSchema = errors.New("the database holds no Likewise schema: run 'likewise migrate'")

// AsConnectError wraps err in a ConnectError if err has a known ConnectReason.
func (db *DB) AsConnectError(ctx context.Context, err error) error {
	if ctx.Err() != nil || reasonOf(err) == ReasonOther {
		return err
	}
	return db.Target.connectError(reasonOf(err), err)
}
