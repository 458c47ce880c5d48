package storage

import (
	"time"

	"github.com/jackc/pgx/v5"
)

// What is true of PostgreSQL and otherwise on CockroachDB stands in this file
// and in the files that end in .postgres.sql, and nowhere else.
func postgreSQL() *dialect {
	return &dialect{
		name: PostgreSQL,
		// READ COMMITTED is enough, since the heads, locked first, put the
		// transactions of a slot in order; and every statement after the lock sees
		// what was committed before it.
		begin:         "BEGIN ISOLATION LEVEL READ COMMITTED",
		beginSnapshot: "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY",
		clock:         "SELECT clock_timestamp()",
		scanClock:     scanTimestamp,
		now:           "SELECT clock_timestamp()",
		unbounded: `SELECT set_config(name, value, true) FROM (VALUES
		('statement_timeout', '0'), ('enable_seqscan', 'on'), ('enable_bitmapscan', 'on'), ('enable_hashjoin', 'on'),
		('enable_mergejoin', 'on'), ('enable_material', 'on'), ('plan_cache_mode', 'force_custom_plan')) AS settings (name, value)`,
		workers:  1,
		lockHold: 1,
		// Few heads at once, because the writes of all of them wait for the busiest.
		barrierSlots: 16,
		barrierConns: 1,
		maxAge:       2 * time.Second,
		settings:     postgresSettings,
		metAnother:   postgresMetAnother,
	}
}

// Identity is the SQL expression for the database's identity. A physical restore, a failover
// and an upgrade change the server's start time. A logical restore changes the table's file.
// Only the OID differs if a copy made by CREATE DATABASE takes the database's name.
func (s scope) Identity() string {
	if !guardIdentity {
		return "''"
	}
	return "concat_ws(':', extract(epoch FROM pg_postmaster_start_time()), " +
		"(SELECT d.oid FROM pg_catalog.pg_database AS d WHERE d.datname = current_database()), " +
		"pg_relation_filenode(to_regclass('" + s.Schema() + "counter_shards')))"
}

func scanTimestamp(row pgx.Row) (t time.Time, err error) { return t, row.Scan(&t) }

// tcpUserTimeout is after how long a database gives up a node that takes nothing.
const tcpUserTimeout = 3 * time.Second

func postgresSettings(r role) map[string]string {
	if r == roleWrite && !guardSessionLimits {
		return map[string]string{"application_name": string(r)}
	}
	settings := liveness(lookUps(limitsOf(r)))
	if r == roleAdmin {
		settings["row_security"] = "off" // a policy that hides rows must fail a recount, not lower it
	}
	if r == roleWrite {
		settings["lock_timeout"] = milliseconds(headTimeout)
	}
	return settings
}

// headTimeout is for how long a batch waits for the heads of its slots, which others
// have who hold up no head of theirs for longer than a commit. It is longer than the
// server takes to look for a deadlock (deadlock_timeout, 1 s), or that would not be told
// from a lock which is held.
const headTimeout = 1500 * time.Millisecond

// liveness makes the database notice within 3 s that a node's machine or link
// is gone, also where it waits in the middle of a pipeline: there no limit on
// idle transactions runs.
func liveness(settings map[string]string) map[string]string {
	settings["tcp_user_timeout"] = milliseconds(tcpUserTimeout)
	settings["tcp_keepalives_idle"] = "1"
	settings["tcp_keepalives_interval"] = "1"
	settings["tcp_keepalives_count"] = "2"
	return settings
}

// lookUps makes look-ups by key stay look-ups while tables are small or
// statistics are missing: no plan may turn them into scans or hash joins, nor
// read a whole index once and keep it for all keys. Every statement of the
// request path looks up by key, so one plan serves all values; it lives until
// the table is analyzed again, however much the table grows before that.
func lookUps(settings map[string]string) map[string]string {
	settings["enable_seqscan"] = "off"
	settings["enable_bitmapscan"] = "off"
	settings["enable_hashjoin"] = "off"
	settings["enable_mergejoin"] = "off"
	settings["enable_material"] = "off"
	settings["jit"] = "off" // while pg_restore has dropped an index, the high cost of a scan would make each statement compile
	settings["plan_cache_mode"] = "force_generic_plan"
	return settings
}

// postgresMetAnother lists what several first starts at once can meet although
// every statement is repeatable: PostgreSQL checks IF NOT EXISTS before it locks.
func postgresMetAnother(state string) bool {
	switch state {
	case "23505", // unique_violation in the catalog
		"42P06", // duplicate_schema
		"42P07", // duplicate_table
		"42710", // duplicate_object
		"XX000", // tuple concurrently updated
		"40001", "40P01":
		return true
	default:
		return false
	}
}
