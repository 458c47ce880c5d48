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

// role is what a pool of connections is for. Each has session settings of its
// own, and no more rights than it needs.
type role string

const (
	roleWrite role = "likewise-write"
	roleRead  role = "likewise-read"  // strong reads, on the writer's side
	roleStale role = "likewise-stale" // follower reads
	roleProbe role = "likewise-probe" // finds out as of when follower reads are answered; on CockroachDB
	roleAdmin role = "likewise-admin" // what operators ask for, and checks
	rolePulse role = "likewise-pulse" // the heartbeat, which nothing else may hold up
)

// roles are those that a Store has connections of.
func (d *dialect) roles() []role {
	all := []role{roleWrite, roleRead, roleStale, roleAdmin, rolePulse}
	if d.follows {
		all = append(all, roleProbe)
	}
	return all
}

// The limits of sessions. The first two free the slots of a node that stopped or
// vanished between the two round trips; a healthy node takes a millisecond there.
const (
	idleInTransactionTimeout = 2 * time.Second
	lockTimeout              = 3 * time.Second
	statementTimeout         = 4 * time.Second
	staleTimeout             = time.Second // who waits longer for a copy had better ask elsewhere
)

// limitsOf are what bounds a role's sessions on either database, and its name.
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

// The ends of a transaction are the same on both.
const (
	commitSQL   = "COMMIT"
	rollbackSQL = "ROLLBACK"
)

// queryer asks the database one thing.
type queryer interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

func (r role) statementTimeout() time.Duration {
	switch r {
	case roleStale:
		return staleTimeout
	case roleProbe:
		return probeTimeout
	case rolePulse:
		return pulseTimeout
	default:
		return statementTimeout
	}
}

// dialect is what differs between the two databases.
type dialect struct {
	name Dialect
	// schema holds the tables. Every statement names it.
	schema ddl.SchemaName
	// begin opens a write transaction.
	begin string
	// beginSnapshot opens a read-only transaction with one snapshot.
	beginSnapshot string
	// clock is sent behind COMMIT in the same pipeline: a count whose as-of is
	// later than this clock includes the transaction. scanClock reads its answer.
	clock     string
	scanClock func(pgx.Row) (time.Time, error)
	// now reads the time of the database.
	now string
	// unbounded is for one transaction that reads whole tables: it lifts the
	// limit on a statement's time, and lets plans scan.
	unbounded string
	// lookup is the hint that makes a join look-ups by key.
	lookup string
	// followAt stands behind AS OF SYSTEM TIME in follower reads.
	followAt string
	// oneSlot: a write transaction holds one slot, whose rows lie in one region.
	oneSlot bool
	// gateways: the hosts of a URL are alike, and any of them will do.
	gateways bool
	// follows: every gateway answers follower reads, with no address of its own.
	follows bool
	// workers is how many transactions of a node are in flight by default.
	workers int
	// lockHold is for how many times the time to its answer a transaction holds
	// its locks.
	lockHold int64
	// barrierSlots is how many heads a barrier holds at once, in one transaction;
	// barrierConns is how many such transactions run beside each other.
	barrierSlots, barrierConns int
	// locksCanGo: a lock that nothing was written under may be lost while its
	// transaction lives, so that who must come after a transaction writes.
	locksCanGo bool
	// batchLimit asks how many sets a transaction may hold without its statements
	// waiting for each other, and what raises that; "" where it is plenty. nil:
	// there is no such limit.
	batchLimit func(context.Context, queryer) (limit int, advice string)
	// maxAge is how old counts may be by default.
	maxAge time.Duration
	// settings are the session settings of a role's connections.
	settings func(role) map[string]string
	// metAnother lists the SQLSTATEs that a repeatable statement of the schema can
	// meet when several processes run it at once.
	metAnother func(state string) bool
}

// followerURL is where follower reads go; "" is nowhere.
func (d *dialect) followerURL(cfg Config) string {
	if cfg.ReplicaURL == "" && d.follows {
		return cfg.ReadURL
	}
	return cfg.ReplicaURL
}

// probeURL is where follower reads are probed; "" is nowhere.
func (d *dialect) probeURL(cfg Config) string {
	if !d.follows {
		return ""
	}
	return d.followerURL(cfg)
}

// owns reports whether a file belongs to the dialect, and its name without the
// dialect's: "follow_counter_shards.cockroach" is one's, "lock_heads" is both's.
func (d *dialect) owns(file string) (name string, ours bool) {
	name, of, specific := strings.Cut(file, ".")
	return name, !specific || of == string(d.name)
}

// detectSQL is understood by both.
const detectSQL = "SELECT version()"

// detect asks a server what it is.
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
