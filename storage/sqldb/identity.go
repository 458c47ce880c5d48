package sqldb

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/zap"

	"likewise/storage/guard"
	"likewise/storage/internal/pgsession"
)

// Identity returns an SQL expression whose value changes whenever the database may have lost writes.
//
// On PostgreSQL, a physical restore, a failover and an upgrade change the server's start time. A
// logical restore changes the table's file. Only the OID differs if a copy made by CREATE
// DATABASE takes the database's name.
//
// On CockroachDB, RESTORE gives each table a new id. The gateway takes the id from its cached schema.
func (s Scope) Identity() string {
	table := Literal(s.Schema() + "counter_shards")
	switch {
	case !guard.Identity:
		return "''"
	case s.Dialect.Name == CockroachDB:
		return table + "::REGCLASS::INT8::TEXT"
	}
	return "concat_ws(':', extract(epoch FROM pg_postmaster_start_time()), " +
		"(SELECT d.oid FROM pg_catalog.pg_database AS d WHERE d.datname = current_database()), " +
		"pg_relation_filenode(to_regclass(" + table + ")))"
}

// Identity returns the last seen identity of the database, which changes whenever the database may have lost
// writes. On PostgreSQL, each strong read and write updates the identity: see pgsession.PrimaryTracker.
// On CockroachDB, each heartbeat updates it.
func (db *DB) Identity() string {
	if id := db.tableID.Load(); id != nil {
		return *id
	}
	return db.Primary.Identity()
}

// readTableID reads CockroachDB's identity and returns its clock. Calls must not overlap.
func (db *DB) readTableID(ctx context.Context, pool *pgxpool.Pool) (now time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, db.Timeouts.Heartbeat)
	defer cancel()
	var id string
	if err := pool.QueryRow(ctx, db.SQL.Text("beat_heartbeat")).Scan(&now, &id); err != nil {
		return time.Time{}, err
	}
	if before := db.tableID.Load(); before != nil && *before != id {
		db.Log.Info("reconnecting and reloading counts, because the database was restored", zap.String("identity", id))
		db.Heartbeat.MinAsOf.Raise(now) // a follower read at an earlier time could still see the replaced table
		db.resetPools()
	}
	db.tableID.Store(&id)
	return now, nil
}

// newTracker returns a tracker that rejects servers other than PostgreSQL's current primary. It
// returns nil on CockroachDB, which has no primary.
func (db *DB) newTracker() *pgsession.PrimaryTracker {
	if db.SQL.Traits.gateways {
		return nil
	}
	t := &pgsession.PrimaryTracker{
		SQL: db.SQL.Text("check_primary"), FallbackSQL: db.SQL.Text("check_primary_fallback"),
		Unsupported: unsupported, OnChange: db.resetPools, Log: db.Log,
	}
	if !guard.Timeline {
		t.SQL = t.FallbackSQL
	}
	return t
}

// secondURL checks that Config.ReadURL or Config.SweepURL leads to the PostgreSQL primary of
// Config.URL. It is safe for concurrent use.
type secondURL struct {
	db          *DB
	lastPrimary *lastPrimary // of Config.URL
	verifier    *pgsession.PrimaryTracker

	refused atomic.Bool // the last server that answered was not the primary
	warned  atomic.Bool // the log says that the node does not use the URL
}

// verifySecondURL makes the pool for reads or sweeps refuse every server but the primary of Config.URL.
// While their URL is wrong, reads use Config.URL. Sweeps fail, because the user of Config.URL may lack the right to delete.
func (db *DB) verifySecondURL(kind PoolKind, o *poolOptions) {
	u := &secondURL{db: db, lastPrimary: o.lastPrimary, verifier: db.Primary.Verifier()}
	o.accept = u.validateConnect
	if kind == PoolRead {
		db.ReadsCheck, o.fallback = u.verifier, u
	} else {
		db.sweepsCheck, o.lastPrimary = u.verifier, &lastPrimary{}
	}
}

// validateConnect rejects a new connection unless its server is the primary. The node may not have noticed a
// restart or restore yet. So before it rejects a server, it reads the identity again through Config.URL.
func (u *secondURL) validateConnect(ctx context.Context, conn *pgconn.PgConn) error {
	err := u.verifier.ValidateConnect(ctx, conn)
	if errors.Is(err, pgsession.ErrOtherDatabase) {
		cfg := u.db.primaryConfig()
		u.lastPrimary.tryFirst(cfg)
		if err := tryLogIn(ctx, cfg); err != nil {
			return fmt.Errorf("read the primary's identity: %w", err)
		}
		err = u.verifier.ValidateConnect(ctx, conn)
	}
	if err == nil || pgsession.IsRefusal(err) {
		u.refused.Store(err != nil)
	}
	return err
}

// isWrong reports whether a new connection for reads must avoid the URL. After a refusal, each call tries
// the URL again. Pools replace their connections after connLifetime, so reads return to a corrected URL.
func (u *secondURL) isWrong(ctx context.Context, cfg *pgx.ConnConfig) bool {
	if !u.refused.Load() {
		return false
	}
	err := tryLogIn(ctx, cfg)
	switch wrong := err != nil; {
	case wrong && !pgsession.IsRefusal(err): // the server is down, which the log reports elsewhere
	case u.warned.Swap(wrong) == wrong:
	case wrong:
		u.db.Log.Warn("--read-url does not lead to the primary of --database-url: the node reads through --database-url until that is corrected",
			zap.Error(Target{cfg, u.db.Timeouts}.connectError(reasonOf(err), err)))
	default:
		u.db.Log.Info("--read-url leads to the primary again")
	}
	return err != nil
}

// primaryConfig returns the configuration of a connection through Config.URL. Its login updates the database's identity.
func (db *DB) primaryConfig() *pgx.ConnConfig {
	cfg := db.Target.Config.Copy()
	refreshTLS(cfg, db.tlsSource)
	cfg.ValidateConnect = db.Primary.ValidateConnect
	return cfg
}

// tryLogIn opens and closes a connection, so that cfg.ValidateConnect checks the server.
func tryLogIn(ctx context.Context, cfg *pgx.ConnConfig) error {
	conn, err := pgconn.ConnectConfig(ctx, &cfg.Config)
	if err == nil {
		_ = conn.Close(ctx) // the check has already passed
	}
	return err
}
