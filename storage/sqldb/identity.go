package sqldb

import (
	"context"
	"time"

	"go.uber.org/zap"

	"likewise/storage/guard"
	"likewise/storage/internal/pgsession"
)

// Identity returns an SQL expression whose value changes whenever the database may have lost writes.
//
// On PostgreSQL it combines three values. The server's start time changes with a physical restore, a failover or an
// upgrade. The filenode of the table counter_shards changes with a logical restore. The database's OID changes when
// a copy made by CREATE DATABASE replaces the database. The table's file path contains the OID and the filenode.
// Every write reads the identity, and reading the path costs less than a query of pg_database.
//
// On CockroachDB it is the id of the table counter_shards, because RESTORE gives each table a new id.
func (s Scope) Identity() string {
	table := Literal(s.Schema() + "counter_shards")
	switch {
	case !guard.Identity:
		return "''"
	case s.Dialect.Name == CockroachDB:
		return table + "::REGCLASS::INT8::TEXT"
	}

	return "concat(extract(epoch FROM pg_postmaster_start_time()), ':', pg_relation_filepath(to_regclass(" + table + ")))"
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

// readTableID records CockroachDB's id of the table counter_shards, and returns the database's time.
// A new id means that the database was restored. Calls must not overlap.
func (db *DB) readTableID(ctx context.Context, pool *pgsession.Pool) (now time.Time, err error) {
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
		SQL:         db.SQL.Text("check_primary"),
		FallbackSQL: db.SQL.Text("check_primary_fallback"),
		Unsupported: unsupported,
		OnChange:    db.resetPools,
		Log:         db.Log,
	}
	if !guard.Timeline {
		t.SQL = t.FallbackSQL
	}
	return t
}
