package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"likewise/regions/auth"
	"likewise/routing/membership"
	"likewise/storage/ddl"
	"likewise/storage/sqldb"
)

// This file holds the words for what keeps a process from starting: what was
// met, and what to do about it, in one line that begins with the flag to look at.

// explain says why a node could not start or go on.
func (c *serveCmd) explain(err error) error {
	if taken, ok := errors.AsType[*membership.NameTakenError](err); ok {
		return wrongf("name", "%w: stop that one, or give this node a name of its own", taken)
	}
	if refused, ok := errors.AsType[*membership.SeedsRefusedError](err); ok {
		return disagreef([]string{"gossip-key", "join"}, "%s answered, and none could be joined: give every node the same --gossip-key, and in --join the addresses of their --gossip-listen", strings.Join(refused.Seeds, ", "))
	}
	if other, ok := errors.AsType[*membership.TopologyConflictError](err); ok {
		return disagreef([]string{"database-url", "join"}, "%w: give both the same database, or do not join that node", other)
	}
	if keys, ok := errors.AsType[*auth.KeysError](err); ok {
		return wrongf("jwks-file", "no keys from %s (%w): put the key set there, or name another file", keys.Path, keys.Cause)
	}
	return explainDatabase(c.databaseFlag(err), err)
}

// databaseFlag names the flag of the database that an error is about.
func (c *serveCmd) databaseFlag(err error) string {
	connect, ok := errors.AsType[*sqldb.ConnectError](err)
	switch {
	case ok && connect.Reason == sqldb.ReasonWrongDatabase: // both URLs may have the same address, as behind a load balancer
		return "read-url"
	case !ok || isOf(connect, c.DatabaseURL):
		return "database-url"
	case isOf(connect, c.ReadURL):
		return "read-url"
	case isOf(connect, c.ReplicaURL):
		return "replica-url"
	default:
		return "database-url"
	}
}

// isOf reports whether an error is about the database of a connection string.
func isOf(err *sqldb.ConnectError, text string) bool {
	at, parseErr := sqldb.ParseAddress(text)
	return text != "" && parseErr == nil && slices.Contains(strings.Split(err.Address, ","), at.HostPort) &&
		at.User == err.User && at.Database == err.Database
}

// explainDatabase says why a database cannot be used; flag is the one that named
// it.
func explainDatabase(flag string, err error) error {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status
	}
	if errors.Is(err, sqldb.ErrNoSchema) {
		return wrongf(flag, "the database holds no Likewise yet: run \"likewise migrate --regions …\" on it, with all regions by name, or correct --schema")
	}
	if foreign, ok := errors.AsType[*ddl.ForeignTableError](err); ok {
		return wrongf("schema", "%w; nothing was changed: give Likewise a schema of its own, such as --schema likes", foreign)
	}
	if errors.Is(err, ddl.ErrSchemaTooOld) || errors.Is(err, ddl.ErrBinaryTooOld) {
		return wrongf(flag, "%w", err)
	}
	if connect, ok := errors.AsType[*sqldb.ConnectError](err); ok {
		return wrongf(flag, "%w; %s", connect, advice(connect))
	}
	if _, ok := errors.AsType[*flagError](err); ok || !errors.Is(err, context.Canceled) {
		return err
	}
	return errors.New("stopped while it started")
}

// advice says what to do about a database that cannot be used.
func advice(err *sqldb.ConnectError) string {
	switch err.Reason {
	case sqldb.ReasonUnreachable:
		return "start it, or correct host and port"
	case sqldb.ReasonStarting:
		return "try again once it is up"
	case sqldb.ReasonTLS:
		return "correct sslmode and sslrootcert in the URL, or the server's certificate"
	case sqldb.ReasonWrongPassword:
		return "correct user and password, or what pg_hba.conf says of this host"
	case sqldb.ReasonNoDatabase:
		return fmt.Sprintf("create it (CREATE DATABASE %s), or correct the name", quoted(err.Database))
	case sqldb.ReasonNoRights:
		return grants(err)
	case sqldb.ReasonTooManyConnections:
		return "raise its max_connections or the user's limit, or give each node fewer by --commit-workers and --read-connections"
	case sqldb.ReasonWrongDatabase:
		return "name the same database as --database-url does, not a copy of it"
	case sqldb.ReasonReadOnly:
		return "name the primary"
	default:
		return "see the database's own log"
	}
}

// grants says which statements give a user what is missing.
func grants(err *sqldb.ConnectError) string {
	user := quoted(err.User)
	if len(err.Missing) == 0 {
		return `a node's role gets its rights from "likewise migrate --roles"; the user of migrate needs CONNECT, CREATE on the schema (or on the database, if the schema is missing), and CREATEROLE for --roles`
	}
	return fmt.Sprintf("GRANT these TO %s", user)
}

// quoted is a name as SQL wants it.
func quoted(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// explainListen says why an address cannot be listened on.
func explainListen(flag, addr string, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return wrongf(flag, "%s is in use: stop what listens there, or choose another port", addr)
	case errors.Is(err, syscall.EACCES):
		return wrongf(flag, "%s is not for this user: choose a port above 1023, or grant the right", addr)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return wrongf(flag, "%s is no address of this machine: choose one that is, or 0.0.0.0", addr)
	default:
		return wrongf(flag, "%s cannot be listened on: %w", addr, err)
	}
}
