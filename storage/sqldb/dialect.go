package sqldb

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// Dialect is one of the two databases that Likewise runs on.
type Dialect string

// The supported databases.
const (
	PostgreSQL  Dialect = "postgres"
	CockroachDB Dialect = "cockroach"
)

// Traits returns the SQL fragments, limits and settings that are specific to the database.
func (d Dialect) Traits() *Traits {
	if d == CockroachDB {
		return cockroachDB()
	}
	return postgreSQL()
}

// PoolKind is the purpose of a connection pool. Each kind has its own session settings.
type PoolKind string

// The kinds of connection pools. Each value is the application_name of the pool's sessions.
const (
	PoolWrite     PoolKind = "likewise-write"
	PoolRead      PoolKind = "likewise-read"      // strong reads on the primary
	PoolFollower  PoolKind = "likewise-follower"  // follower reads
	poolProbe     PoolKind = "likewise-probe"     // finds a timestamp for follower reads; CockroachDB only
	PoolAdmin     PoolKind = "likewise-admin"     // operator commands and checks
	poolHeartbeat PoolKind = "likewise-heartbeat" // the heartbeat, which other queries must not delay
)

// limitsOf returns a pool's timeouts and other session settings common to both databases.
func limitsOf(kind PoolKind, t Timeouts) map[string]string {
	limits := map[string]string{
		"application_name":  string(kind),
		"statement_timeout": milliseconds(t.statement(kind)),
	}

	if kind.reads() {
		limits["default_transaction_read_only"] = "on"
		return limits
	}

	limits["idle_in_transaction_session_timeout"] = milliseconds(t.IdleInTransaction)
	limits["lock_timeout"] = milliseconds(min(t.Lock, t.statement(kind)))
	return limits
}

// reads reports whether pools of this kind are read-only.
func (k PoolKind) reads() bool { return k == PoolRead || k == PoolFollower || k == poolProbe }

// The statements that end a transaction, on both databases.
const (
	CommitSQL   = "COMMIT"
	RollbackSQL = "ROLLBACK"

	// CheckDeferredSQL runs the triggers and checks that PostgreSQL would otherwise run at COMMIT.
	CheckDeferredSQL = "SET CONSTRAINTS ALL IMMEDIATE"
)

// queryer runs a single-row query.
type queryer interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// Traits holds the differences between the two databases.
type Traits struct {
	Name Dialect
	// Schema is the SQL schema of Likewise's tables. Statements qualify every table name with it.
	Schema SchemaName
	// Begin opens a write transaction.
	Begin string
	// BeginSnapshot opens a read-only transaction with one snapshot.
	BeginSnapshot string
	// Clock is the query that reads the database's time right after COMMIT, in the same round trip. Any snapshot
	// later than that time includes the transaction. scanClock parses the query's result.
	Clock     string
	scanClock func(pgx.Row) (time.Time, error)
	// Now reads the time of the database.
	Now string
	// Unbounded is the SQL that disables the statement timeout for one transaction.
	Unbounded string
	// lookup is the hint that forces a lookup join.
	lookup string
	// FollowAt is the expression after AS OF SYSTEM TIME in follower reads.
	FollowAt string
	// OneSlot limits a write transaction to one slot, so that its rows are in one region. Only [storage.Set.Copy] makes
	// the transaction read another slot.
	OneSlot bool
	// gateways means that every host in a database URL accepts reads and writes, as on CockroachDB.
	gateways bool
	// FollowerReads means that every database node can serve follower reads, so no follower URL is needed.
	FollowerReads bool
	// Workers is the default number of write transactions that one node runs concurrently.
	Workers int
	// LockHold is a multiplier: a commit's measured latency times LockHold estimates how long its counter rows
	// stayed locked. It is 2 on CockroachDB, which releases locks only some time after it has answered COMMIT.
	LockHold int64
	// BarrierSlots is how many slots one transaction locks, and BarrierConns how many such transactions run
	// concurrently. SetVideoState locks and releases every slot this way, to wait for in-flight writes.
	BarrierSlots, BarrierConns int
	// MayLoseLocks is true if the database can drop a SELECT FOR UPDATE lock while its transaction still runs, as
	// CockroachDB can. To be sure that an earlier lock holder can no longer commit, a transaction must then update
	// the row, not only lock it.
	MayLoseLocks bool
	// BatchLimit returns how many writes a transaction can hold before its statements stop
	// being pipelined. advice says how to raise the limit, and is empty if the limit is high
	// enough. BatchLimit is nil if the database has no such limit.
	BatchLimit func(context.Context, queryer) (limit int, advice string)
	// TakeOverAfter is how long the background counting of a slot may stall before another node takes the work over.
	// A timeout is needed because the responsible node may look healthy to its peers although it cannot reach the
	// database.
	TakeOverAfter time.Duration
	// maxAge is how old counts may be by default.
	maxAge time.Duration
	// Settings returns the session settings for a kind of connection pool.
	Settings func(PoolKind, Timeouts) map[string]string
}

// WithSchema returns a copy of the traits whose statements use the tables in schema.
func (d *Traits) WithSchema(schema SchemaName) *Traits {
	qualified := *d
	qualified.Schema = schema
	return &qualified
}

// PoolKinds returns the kinds of connection pools that a DB can open on this database.
func (d *Traits) PoolKinds() []PoolKind {
	all := []PoolKind{PoolWrite, PoolRead, PoolFollower, PoolAdmin, poolHeartbeat}
	if d.FollowerReads {
		all = append(all, poolProbe)
	}
	return all
}

// followerURL returns the URL for follower reads, or "" if there is no follower.
func (d *Traits) followerURL(cfg Config) string {
	if cfg.FollowerURL == "" && d.FollowerReads {
		return cfg.URL
	}
	return cfg.FollowerURL
}

// probeURL returns the URL for the trial queries that find a timestamp at which CockroachDB's local replicas can
// serve reads. It returns "" on PostgreSQL.
func (d *Traits) probeURL(cfg Config) string {
	if !d.FollowerReads {
		return ""
	}
	return d.followerURL(cfg)
}

// SQLFiles yields the path and the bare name of each matching file that the dialect uses, in order.
// Only CockroachDB uses "read_placement.cockroach.sql". Both databases use "lock_heads.sql".
func (d *Traits) SQLFiles(files fs.FS, pattern string) iter.Seq2[string, string] {
	return func(yield func(file, name string) bool) {
		matches, _ := fs.Glob(files, pattern) // fails only for a malformed pattern
		for _, file := range matches {
			name, suffix, _ := strings.Cut(path.Base(file), ".")
			if (suffix == "sql" || suffix == string(d.Name)+".sql") && !yield(file, name) {
				return
			}
		}
	}
}

// DetectSQL reads the server's version text, which tells PostgreSQL from CockroachDB.
const DetectSQL = "SELECT version()"

// detectDialect returns the server's dialect.
func detectDialect(ctx context.Context, conn *pgx.Conn) (*Traits, error) {
	var version string
	if err := conn.QueryRow(ctx, DetectSQL).Scan(&version); err != nil {
		return nil, err
	}

	if strings.HasPrefix(version, "CockroachDB") {
		return CockroachDB.Traits(), nil
	}

	var major int
	if _, err := fmt.Sscanf(version, "PostgreSQL %d", &major); err == nil && major < oldestPostgreSQL {
		return nil, fmt.Errorf("PostgreSQL %d is %w: upgrade to %d or newer", major, errTooOld, oldestPostgreSQL)
	}
	return PostgreSQL.Traits(), nil
}

// oldestPostgreSQL is the first version with plan_cache_mode and tcp_user_timeout.
const oldestPostgreSQL = 12

var errTooOld = errors.New("too old")

// QueueClock appends to batch a query that stores the database's time in *at. Call it after queueing COMMIT.
func (d *Traits) QueueClock(batch *pgx.Batch, at *time.Time) {
	batch.Queue(d.Clock).QueryRow(func(row pgx.Row) (err error) {
		*at, err = d.scanClock(row)
		return err
	})
}

// clockUncertainty returns the maximum difference between the clocks of database nodes.
func (d *Traits) clockUncertainty(offset time.Duration) time.Duration {
	if d.FollowerReads {
		return offset
	}
	return 0 // one primary, one clock
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
