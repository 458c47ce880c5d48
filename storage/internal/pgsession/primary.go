package pgsession

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"go.uber.org/zap"
)

// These errors mean that a server is not the current primary, so it must serve no writes or strong reads.
var (
	errStandby  = errors.New("the server is a standby")
	ErrReplaced = errors.New("another server was promoted after this primary: " +
		"stop this primary, or restart the node if it is a restored copy")
)

// IsRefusal reports whether err means that a PrimaryTracker refused a server.
func IsRefusal(err error) bool {
	return errors.Is(err, errStandby) || errors.Is(err, ErrReplaced)
}

// PrimaryTracker checks that the current primary ran a statement. It is safe for concurrent use.
// All exported fields are required. A nil PrimaryTracker checks nothing, and its identity is empty.
//
// A URL may name several hosts, a DNS name may move, and a pooler may change the server
// behind an open connection. So the check runs at log-in, and again in the round trip of
// each strong read and write. It refuses two kinds of servers:
//
//   - A standby, which may lack acknowledged writes.
//   - A replaced primary. Each promotion starts a higher timeline, so a replaced primary
//     has a lower timeline than another server with its system identifier.
//
// A process that has not reached the new primary cannot recognize the replaced one. The
// operator must stop that server.
//
// The check also reads the database's identity: a string made of the server's start time and of
// catalog ids. The identity changes at each restart, failover, upgrade and restore. Data of two
// identities must not be merged, because the database may have lost writes in between.
type PrimaryTracker struct {
	// SQL queries a server's status. It returns one row: in recovery, identity (see
	// PrimaryTracker.Identity), system identifier, timeline. Its parameter is the last known identity. If
	// the identity is unchanged, the row may omit the system identifier.
	SQL string
	// FallbackSQL queries the status of a server that does not report its timeline, the number that
	// each promotion increases.
	FallbackSQL string
	// Unsupported reports whether an error of the status query means that the server cannot report its timeline.
	Unsupported func(error) bool
	// OnChange is called after the database has restarted, failed over or been restored. It must not block.
	OnChange func()
	Log      *zap.Logger

	useFallback atomic.Bool
	current     atomic.Pointer[status] // nil before the first check

	mu        sync.Mutex
	timelines map[int64]int64 // guarded by mu; the highest timeline of each system identifier
	loggedAt  int64           // guarded by mu; the newest timeline at the last warning, to warn once for each failover
}

// status is what a server reports about itself: whether it is a standby, and which database it holds.
type status struct {
	inRecovery       bool
	identity         string
	system, timeline int64
}

func (s *status) columns() []any { return []any{&s.inRecovery, &s.identity, &s.system, &s.timeline} }

// Identity returns the last seen identity of the database: a string that changes at each
// restart, failover, upgrade and restore. It does not block.
func (t *PrimaryTracker) Identity() string {
	if t == nil {
		return ""
	}
	return identityOf(t.current.Load())
}

func identityOf(s *status) string {
	if s == nil {
		return ""
	}
	return s.identity
}

// ValidateConnect rejects a new connection unless its server is the current primary. After an
// error, pgx tries the URL's next host.
func (t *PrimaryTracker) ValidateConnect(ctx context.Context, conn *pgconn.PgConn) error {
	before := t.current.Load()

	s, err := readStatus(ctx, conn, t.sql())
	// Only the first check may fall back to the query without a timeline. If later checks could, an old primary that
	// fails to report its timeline would be accepted after a failover.
	if before == nil && t.Unsupported(err) {
		cause := err
		s, err = readStatus(ctx, conn, t.FallbackSQL)
		if err == nil && !s.inRecovery {
			t.useFallback.Store(true)
			t.Log.Warn("the database does not report its timeline: this node cannot recognize a replaced primary", zap.Error(cause))
		}
	}
	if err != nil {
		return err
	}

	return t.check(s, before)
}

func readStatus(ctx context.Context, conn *pgconn.PgConn, sql string) (status, error) {
	rows := pgx.RowsFromResultReader(pgtype.NewMap(), conn.ExecParams(ctx, sql, [][]byte{{}}, nil, nil, nil))
	return pgx.CollectExactlyOneRow(rows, func(row pgx.CollectableRow) (s status, err error) {
		err = row.Scan(s.columns()...)
		return s, err
	})
}

func (t *PrimaryTracker) sql() string {
	if t.useFallback.Load() {
		return t.FallbackSQL
	}
	return t.SQL
}

// Queue appends to a batch the check that the server is the current primary. Reading the batch's
// results sets *identity, and fails on any other server. The server runs the other statements in
// either case.
func (t *PrimaryTracker) Queue(batch *pgx.Batch, identity *string) {
	if t == nil {
		return
	}

	before := t.current.Load()
	batch.Queue(t.sql(), identityOf(before)).QueryRow(func(row pgx.Row) error {
		var s status
		if err := row.Scan(s.columns()...); err != nil {
			return err
		}

		*identity = s.identity
		return t.check(s, before)
	})
}

// Query runs a statement, and checks in the same round trip that the server is the current
// primary. After an error, the caller must discard the rows that the scan callback received.
func (t *PrimaryTracker) Query(
	ctx context.Context, pool *Pool, scan func(pgx.Rows) error, sql string, args ...any,
) (identity string, err error) {
	if t == nil {
		rows, _ := pool.Query(ctx, sql, args...) // pgx also reports the error through rows, so scan returns it
		defer rows.Close()
		return "", scan(rows)
	}

	batch := &pgx.Batch{}
	batch.Queue(sql, args...).Query(scan)
	// Check the server after the statement. The statement may wait for a restore's locks and then read restored
	// data, for which an earlier check would return an outdated identity.
	t.Queue(batch, &identity)

	err = Send(ctx, pool, batch)
	if IsRefusal(err) {
		pool.Reset() // the server is not the primary; new connections try the URL's other hosts
	}
	return identity, err
}

// check returns an error if s describes a standby, or an old primary after a failover. Otherwise it stores s. The
// argument before is the status that was stored when the query was sent. If another query has replaced that status
// since, s may be outdated and is not stored.
func (t *PrimaryTracker) check(s status, before *status) error {
	if s.inRecovery {
		return errStandby
	}

	if before != nil && before.identity == s.identity {
		return t.checkTimeline(before.system, s.timeline)
	}
	if err := t.checkTimeline(s.system, s.timeline); err != nil {
		return err
	}

	stored := t.current.CompareAndSwap(before, new(s))
	if stored && before != nil {
		t.Log.Info("reconnecting and reloading counts, as usual after a migration, restart or restore of the database",
			zap.String("identity", s.identity))
		t.OnChange()
	}
	return nil
}

// checkTimeline records a PostgreSQL cluster's timeline, which each promotion increases. It
// returns ErrReplaced if the cluster already had a higher timeline.
func (t *PrimaryTracker) checkTimeline(system, timeline int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if highest := t.timelines[system]; timeline < highest {
		// Warn once for each failover. Callers log only the first error of an outage, so they might never log this
		// error.
		if t.loggedAt != highest {
			t.loggedAt = highest
			t.Log.Warn("refusing a database server",
				zap.Error(ErrReplaced), zap.Int64("timeline", timeline), zap.Int64("current_timeline", highest))
		}
		return ErrReplaced
	}

	if t.timelines == nil {
		t.timelines = map[int64]int64{}
	}
	t.timelines[system] = timeline
	return nil
}
