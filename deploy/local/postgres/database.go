package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// connectTimeout limits one connection attempt, because a starting server may accept a connection and not answer.
	connectTimeout = 5 * time.Second
	// statementTimeout limits each statement of this package.
	statementTimeout = time.Minute
)

// SQLSTATE codes.
const (
	uniqueViolation   = "23505"
	syntaxError       = "42601"
	duplicateObject   = "42710"
	duplicateDatabase = "42P04"
)

// CreateDatabase creates an empty database, unless the database exists.
// Several callers may create the same database concurrently.
func (s *Server) CreateDatabase(ctx context.Context, name string) error {
	// Copy the new database from template0, which accepts no connections. Copying from the default template would fail
	// whenever a client is connected to that template.
	err := s.exec(ctx, "CREATE DATABASE "+pgx.Identifier{name}.Sanitize()+" TEMPLATE template0")
	if hasCode(err, duplicateDatabase) || hasCode(err, uniqueViolation) {
		return nil
	}
	return wrap(err, "creating database %q", name)
}

// DropDatabase disconnects a database's clients and drops the database, if it exists.
func (s *Server) DropDatabase(ctx context.Context, name string) error {
	drop := "DROP DATABASE IF EXISTS " + pgx.Identifier{name}.Sanitize()
	err := s.exec(ctx, drop+" WITH (FORCE)")
	if hasCode(err, syntaxError) { // version 12 has no FORCE
		err = errors.Join(
			s.exec(ctx, "UPDATE pg_database SET datallowconn = false WHERE datname = "+quoteLiteral(name)),
			s.exec(ctx, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = "+quoteLiteral(name)),
			s.exec(ctx, drop))
	}
	return wrap(err, "dropping database %q", name)
}

// Exec runs one statement in a database, as the user of the server's URL.
func (s *Server) Exec(ctx context.Context, database, sql string) error {
	return wrap(execAt(ctx, s.LocalURL(database), sql), "running a statement in database %q", database)
}

// Dump returns a pg_dump archive of a database.
func (s *Server) Dump(ctx context.Context, database string) ([]byte, error) {
	return s.runClient(ctx, "pg_dump", database, nil, "--format=custom")
}

// Restore runs "pg_restore --clean" with the given extra flags on an archive from [Server.Dump].
func (s *Server) Restore(ctx context.Context, database string, archive []byte, flags ...string) error {
	_, err := s.runClient(ctx, "pg_restore", database, archive, append([]string{"--clean"}, flags...)...)
	return err
}

// runClient runs a client program from the folder of the server programs, and returns its output.
func (s *Server) runClient(ctx context.Context, program, database string, input []byte, args ...string) ([]byte, error) {
	if s.isExternal() {
		return nil, errExternal
	}

	address := *s.localURL
	address.User = url.User(superuser) // without the password, because other users can read a command line
	cmd := s.programs.command(ctx, s.data.owner, program, append(args, "--dbname="+withDatabase(address, database))...)

	// Make sure that a deadlock between pg_restore and a Likewise node aborts the node's transaction, and not the
	// restore. PostgreSQL aborts the session whose deadlock_timeout expires first, so give pg_restore a long
	// deadlock_timeout.
	cmd.Env = append(cmd.Env, "PGPASSWORD="+s.data.password, "PGOPTIONS=-c deadlock_timeout=30s")
	var stderr bytes.Buffer
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stderr = &stderr

	output, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("running %s: %w\n%s", program, err, &stderr)
	}
	return output, nil
}

// exec runs one statement in the server's default database.
func (s *Server) exec(ctx context.Context, sql string) error {
	return execAt(ctx, s.localURL.String(), sql)
}

func execAt(ctx context.Context, address, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()

	return withConn(ctx, address, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, sql)
		return err
	})
}

// queryValue runs a query for one value in a new session.
func queryValue[T any](ctx context.Context, address, sql string) (value T, err error) {
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()
	err = withConn(ctx, address, func(conn *pgx.Conn) error { return conn.QueryRow(ctx, sql).Scan(&value) })
	return value, err
}

// readVersion returns a server's product name and version, such as "PostgreSQL 15.18" or "CockroachDB CCL v25.2.1".
func readVersion(ctx context.Context, address string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	full, err := queryValue[string](ctx, address, "SELECT version()")
	if err != nil {
		return "", err
	}

	words := strings.Fields(full)
	keep := 2
	if strings.HasPrefix(full, "CockroachDB") {
		keep = 3
	}
	return strings.Join(words[:min(keep, len(words))], " "), nil
}

func withConn(ctx context.Context, address string, use func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, address)
	if err != nil {
		return err
	}
	defer func() {
		// Tell the server that the session is over, even if ctx has ended, so that the server frees the session at
		// once.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = conn.Close(ctx)
	}()

	return use(conn)
}

func hasCode(err error, sqlState string) bool {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pgErr.Code == sqlState
}

func quoteLiteral(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// wrap prefixes err with a formatted message. It returns nil if err is nil.
func wrap(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
}
