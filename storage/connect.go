package storage

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/pooler"
	"likewise/storage/primary"
)

// ConnectReason says why a process cannot start on a database.
type ConnectReason int

// Each reason is derived from a SQLSTATE or from an error's type.
const (
	// ReasonOther: any other database error; see the error's text.
	ReasonOther ConnectReason = iota
	// ReasonUnreachable: no database answers at the address in time.
	ReasonUnreachable
	// ReasonStarting: the database is starting or shutting down, and accepts no connections. A
	// retry may succeed.
	ReasonStarting
	// ReasonTLS: TLS negotiation failed, or the certificate is invalid.
	ReasonTLS
	// ReasonWrongPassword: authentication failed because of an unknown user, a wrong password,
	// or a rule for the client's address.
	ReasonWrongPassword
	// ReasonNoDatabase: the server holds no database of this name.
	ReasonNoDatabase
	// ReasonNoRights: the user lacks a privilege on the database, the schema or a table.
	ReasonNoRights
	// ReasonTooManyConnections: the server's or the user's connection limit is reached.
	ReasonTooManyConnections
	// ReasonReadOnly: the server is a standby, or read-only.
	ReasonReadOnly
	// ReasonWrongDatabase: the URL leads to a different database than the URL for writes.
	ReasonWrongDatabase
)

// description explains the reason to an operator. It follows "the database at …".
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
	case ReasonWrongDatabase:
		return "not the database that receives the writes"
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
	// Missing lists the privileges known to be missing for ReasonNoRights, such as "INSERT on
	// changes".
	Missing []string
	// Cause is the driver's error. It is nil if Missing explains the failure.
	Cause error
}

func (e *ConnectError) Error() string {
	text := fmt.Sprintf("the database %q at %s, as user %q: %s", e.Database, e.Address, e.User, e.Reason.description())
	if len(e.Missing) > 0 {
		return text + ": " + strings.Join(e.Missing, ", ")
	}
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
		return oneLine(pgErr.Message) + " (SQLSTATE " + pgErr.Code + ")"
	}
	if verification, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return oneLine(verification.Error())
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return oneLine(dns.Error())
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return oneLine(op.Error())
	}
	return ""
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// reasonOf classifies an error by its SQLSTATE or type, never by its text.
func reasonOf(err error) ConnectReason {
	if errors.Is(err, primary.ErrStandby) || errors.Is(err, primary.ErrReplaced) {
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
	_, dial := errors.AsType[*net.OpError](err)
	return network || dial || pgconn.Timeout(err) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// target is the database that a Store is configured to connect to.
type target struct {
	cfg *pgx.ConnConfig
}

// connectError returns a ConnectError for the target.
func (t target) connectError(reason ConnectReason, cause error) *ConnectError {
	return &ConnectError{
		Reason: reason, Cause: cause,
		Address: t.address(), User: t.cfg.User, Database: t.cfg.Database,
	}
}

// address lists the target's hosts without duplicates.
func (t target) address() string {
	addrs := []string{joinHostPort(t.cfg.Host, t.cfg.Port)}
	for _, f := range t.cfg.Fallbacks {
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

// explain converts a startup error into a ConnectError. If ctx is done or the server is
// too old, it returns a plain wrapped error instead.
func (t target) explain(ctx context.Context, err error) error {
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
	return t.connectError(reason, err)
}

// requiresTLS reports whether the configuration forbids plaintext connections.
func (t target) requiresTLS() bool {
	return t.cfg.TLSConfig != nil && !slices.ContainsFunc(t.cfg.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil })
}

// sslRequest is the code of the SSLRequest message. It follows the message's length, in
// place of a protocol version.
const sslRequest = 80877103

// refusesTLS reports whether the server rejects an SSLRequest. It sends its own request,
// because the driver has no error type for this rejection.
func (t target) refusesTLS(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	network, addr := pgconn.NetworkAddress(t.cfg.Host, t.cfg.Port)
	conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	if conn.SetDeadline(deadline) != nil {
		return false
	}
	message := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, 8), sslRequest)
	answer := make([]byte, 1)
	if _, err := conn.Write(message); err != nil {
		return false
	}
	_, err = io.ReadFull(conn, answer)
	return err == nil && answer[0] == 'N'
}

// detect connects and returns the dialect. On PostgreSQL it also returns a pooler detector for each URL.
func (t target) detect(ctx context.Context, cfg Config) (*dialect, map[string]*pooler.Detector, error) {
	bounded, cancel := context.WithTimeoutCause(ctx, connectTimeout+pingTimeout, errNoAnswer)
	defer cancel()
	unprepared := t.cfg.Copy()
	unprepared.DefaultQueryExecMode = pgx.QueryExecModeExec // a named statement would stay in a pooler's server session
	conn, err := pgx.ConnectConfig(bounded, unprepared)
	if err != nil {
		return nil, nil, t.explain(ctx, err)
	}
	defer conn.Close(bounded) //nolint:errcheck // the result is already read
	d, err := detect(bounded, conn)
	var poolers map[string]*pooler.Detector
	if err == nil && d.name == PostgreSQL {
		poolers = pooler.Detectors(cfg.Log, cfg.URL, cfg.ReadURL, cfg.ReplicaURL, cfg.SweepURL)
		err = poolers[cfg.URL].Probe(bounded, conn.PgConn())
	}
	if err != nil {
		return nil, nil, t.explain(ctx, err)
	}
	return d, poolers, nil
}

var errNoAnswer = errors.New("the database did not answer in time")

// readOnlySQL returns "off" if the server accepts writes. It works on both databases.
const readOnlySQL = "SHOW transaction_read_only"

// checkWritable connects and checks that the database accepts writes.
func (s *Store) checkWritable(ctx context.Context, cfg Config) error {
	bounded, cancel := context.WithTimeoutCause(ctx, connectTimeout+pingTimeout, errNoAnswer)
	defer cancel()
	var readOnly string
	if err := s.writes.QueryRow(bounded, readOnlySQL).Scan(&readOnly); err != nil {
		return s.target.explain(ctx, err)
	}
	if readOnly != "off" && !cfg.ReadOnly {
		return s.target.connectError(ReasonReadOnly, nil)
	}
	return nil
}

// checkReader checks that strong reads and writes go to the same database.
func (s *Store) checkReader(ctx context.Context) error {
	bounded, cancel := context.WithTimeoutCause(ctx, connectTimeout+pingTimeout, errNoAnswer)
	defer cancel()
	reader := target{s.reads.Config().ConnConfig}
	readID, err := s.databaseID(bounded, s.reads)
	if err != nil {
		return reader.explain(ctx, err)
	}
	writeID, err := s.databaseID(bounded, s.writes)
	if err != nil {
		return s.target.explain(ctx, err)
	}
	if !readID.Equal(writeID) {
		return reader.connectError(ReasonWrongDatabase, nil)
	}
	return nil
}

// databaseID returns the creation time of the first topology row, which distinguishes
// databases. It returns the zero time if there is no topology yet.
func (s *Store) databaseID(ctx context.Context, pool *pgxpool.Pool) (time.Time, error) {
	var at time.Time
	err := pool.QueryRow(ctx, s.sql.text(readTopology)).Scan(nil, nil, nil, &at)
	if errors.Is(err, pgx.ErrNoRows) || isUndefinedTable(err) {
		return time.Time{}, nil
	}
	return at, err
}

// CheckURL refuses a connection string that is malformed, or that could reach another
// machine in plaintext without saying so. The error holds no part of the string.
func CheckURL(text string) error {
	cfg, err := pgxpool.ParseConfig(text)
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("cannot read the file of %s: %w", fileParameter(text, file.Path), file.Err)
	}
	if err != nil || text == "" || malformedURL(text) {
		return errURL
	}
	for _, attempts := range hosts(cfg.ConnConfig) {
		// The default, sslmode=prefer, tries TLS and then plaintext.
		prefers := attempts[0].TLSConfig != nil && attempts[len(attempts)-1].TLSConfig == nil
		if prefers && !isLoopback(attempts[0].Host) && !namesPrefer(text) {
			return errNoSSLMode
		}
	}
	return nil
}

// fileParameter returns the parameter of a connection string that has path as its value.
func fileParameter(text, path string) string {
	decoded, _ := url.PathUnescape(text) // empty if text is not URL-encoded
	for _, match := range fileParameters.FindAllStringSubmatch(text+" "+decoded, -1) {
		if strings.Trim(match[2], "'") == path {
			return match[1]
		}
	}
	return "sslrootcert, sslcert, sslkey or servicefile" // the path may come from the environment
}

var fileParameters = regexp.MustCompile(`(sslrootcert|sslcert|sslkey)\s*=\s*('[^']*'|[^&\s]*)`)

var errNoSSLMode = errors.New("without sslmode, the connection to another machine may be plaintext: add sslmode=verify-full, or sslmode=disable on a network that you trust")

// namesPrefer reports whether a connection string sets sslmode=prefer. pgx does not tell
// that from the default, so pgx gets a copy with an invalid mode in that place.
func namesPrefer(text string) bool {
	_, err := pgconn.ParseConfig(preferMode.ReplaceAllString(text, "${0}-invalid"))
	return err != nil
}

var preferMode = regexp.MustCompile(`sslmode\s*=\s*'?prefer`)

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// malformedURL reports whether a URL's database name contains a slash or an at sign. If a
// password has these characters unescaped, its remainder becomes part of the database
// name, which error messages show.
func malformedURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "postgres" && u.Scheme != "postgresql") {
		return false // not a URL: key=value, or refused elsewhere
	}
	return strings.ContainsAny(strings.TrimPrefix(u.EscapedPath(), "/"), "/@")
}
