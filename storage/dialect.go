package storage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage/ddl"
)

// Dialect is one of the two databases that Likewise runs on.
type Dialect string

// The dialects.
const (
	PostgreSQL  Dialect = "postgres"
	CockroachDB Dialect = "cockroach"
)

// ParseDialect reads a dialect's name.
func ParseDialect(name string) (Dialect, error) {
	switch d := Dialect(name); d {
	case PostgreSQL, CockroachDB:
		return d, nil
	default:
		return "", fmt.Errorf("dialect: want %s or %s, have %q", PostgreSQL, CockroachDB, name)
	}
}

func (d Dialect) details() *dialect {
	if d == CockroachDB {
		return cockroachDB()
	}
	return postgreSQL()
}

// in returns the dialect for tables in a schema.
func (d *dialect) in(schema ddl.SchemaName) *dialect {
	qualified := *d
	qualified.schema = schema
	return &qualified
}

// role is the purpose of a connection pool. Each role has its own session settings and
// only the privileges that it needs.
type role string

const (
	roleWrite     role = "likewise-write"
	roleRead      role = "likewise-read"      // strong reads on the primary
	roleStale     role = "likewise-stale"     // follower reads
	roleProbe     role = "likewise-probe"     // finds a timestamp for follower reads; CockroachDB only
	roleAdmin     role = "likewise-admin"     // operator commands and checks
	roleHeartbeat role = "likewise-heartbeat" // the heartbeat, which other queries must not delay
)

// roles returns the roles for which a Store has connections.
func (d *dialect) roles() []role {
	all := []role{roleWrite, roleRead, roleStale, roleAdmin, roleHeartbeat}
	if d.followerReads {
		all = append(all, roleProbe)
	}
	return all
}

// Session timeouts. The first two free the slots of a node that stops or disappears
// between a transaction's two round trips. For a healthy node that gap is a millisecond.
const (
	idleInTransactionTimeout = 2 * time.Second
	lockTimeout              = 3 * time.Second
	statementTimeout         = 4 * time.Second
	staleTimeout             = time.Second // follower reads; after this long the caller should try the primary
)

// limitsOf returns a role's timeouts and other session settings common to both databases.
func limitsOf(r role) map[string]string {
	limits := map[string]string{
		"application_name":  string(r),
		"statement_timeout": milliseconds(r.statementTimeout()),
	}
	if r.reads() {
		limits["default_transaction_read_only"] = "on"
		return limits
	}
	limits["idle_in_transaction_session_timeout"] = milliseconds(idleInTransactionTimeout)
	limits["lock_timeout"] = milliseconds(min(lockTimeout, r.statementTimeout()))
	return limits
}

// reads reports whether a role only reads.
func (r role) reads() bool { return r == roleRead || r == roleStale || r == roleProbe }

// The statements that end a transaction, on both databases.
const (
	commitSQL   = "COMMIT"
	rollbackSQL = "ROLLBACK"
)

// queryer runs a single-row query.
type queryer interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

func (r role) statementTimeout() time.Duration {
	switch r {
	case roleStale:
		return staleTimeout
	case roleProbe:
		return probeTimeout
	case roleHeartbeat:
		return heartbeatTimeout
	default:
		return statementTimeout
	}
}

// dialect holds the differences between the two databases.
type dialect struct {
	name Dialect
	// schema holds the tables. Every statement names it.
	schema ddl.SchemaName
	// begin opens a write transaction.
	begin string
	// beginSnapshot opens a read-only transaction with one snapshot.
	beginSnapshot string
	// clock is the query that follows COMMIT in the same pipeline and returns a time. A count
	// with a later as-of includes the transaction. scanClock parses the result.
	clock     string
	scanClock func(pgx.Row) (time.Time, error)
	// now reads the time of the database.
	now string
	// unbounded lets one transaction read whole tables. It disables the statement timeout and
	// allows table scans.
	unbounded string
	// lookup is the hint that forces a lookup join.
	lookup string
	// followAt is the expression after AS OF SYSTEM TIME in follower reads.
	followAt string
	// oneSlot limits a write transaction to one slot, so that its rows are in one region.
	oneSlot bool
	// gateways means that the hosts of a URL are interchangeable.
	gateways bool
	// followerReads means that every gateway serves follower reads, so they need no separate URL.
	followerReads bool
	// workers is how many transactions of a node are in flight by default.
	workers int
	// lockHold is how long a transaction holds its locks, as a multiple of its latency.
	lockHold int64
	// A barrier waits for in-flight writes by locking and releasing the slots' heads.
	// barrierSlots is how many heads it locks in one transaction, and barrierConns is how many
	// such transactions run concurrently.
	barrierSlots, barrierConns int
	// mayLoseLocks means that an open transaction can lose its lock on a row that it has not
	// written. To be ordered after that transaction, another one must write the row.
	mayLoseLocks bool
	// batchLimit returns how many writes a transaction can hold before its statements stop
	// being pipelined. advice says how to raise the limit, and is empty if the limit is high
	// enough. batchLimit is nil if the database has no such limit.
	batchLimit func(context.Context, queryer) (limit int, advice string)
	// maxAge is how old counts may be by default.
	maxAge time.Duration
	// settings are the session settings of a role's connections.
	settings func(role) map[string]string
	// isConcurrentDDL reports whether an idempotent DDL statement can fail with this SQLSTATE
	// because several processes run it concurrently.
	isConcurrentDDL func(state string) bool
}

// followerURL returns the URL for follower reads, or "" if there is no follower.
func (d *dialect) followerURL(cfg Config) string {
	if cfg.ReplicaURL == "" && d.followerReads {
		return cfg.ReadURL
	}
	return cfg.ReplicaURL
}

// probeURL returns the URL for probing follower reads, or "" if the dialect needs no probes.
func (d *dialect) probeURL(cfg Config) string {
	if !d.followerReads {
		return ""
	}
	return d.followerURL(cfg)
}

// owns returns a file's name without the dialect suffix, and whether the dialect uses the
// file. Only CockroachDB uses "follow_many_counter_shards.cockroach"; both use "lock_heads".
func (d *dialect) owns(file string) (name string, ours bool) {
	name, of, specific := strings.Cut(file, ".")
	return name, !specific || of == string(d.name)
}

// detectSQL works on both databases.
const detectSQL = "SELECT version()"

// detect returns the server's dialect.
func detect(ctx context.Context, conn *pgx.Conn) (*dialect, error) {
	var version string
	if err := conn.QueryRow(ctx, detectSQL).Scan(&version); err != nil {
		return nil, err
	}
	if strings.HasPrefix(version, "CockroachDB") {
		return CockroachDB.details(), nil
	}
	var major int
	if _, err := fmt.Sscanf(version, "PostgreSQL %d", &major); err == nil && major < oldestPostgreSQL {
		return nil, fmt.Errorf("PostgreSQL %d is %w: upgrade to %d or newer", major, errTooOld, oldestPostgreSQL)
	}
	return PostgreSQL.details(), nil
}

// oldestPostgreSQL is the first version with plan_cache_mode and tcp_user_timeout.
const oldestPostgreSQL = 12

var errTooOld = errors.New("too old")
