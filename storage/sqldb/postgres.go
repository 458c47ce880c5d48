package sqldb

import (
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage/guard"
	"likewise/storage/internal/pgsession"
)

// postgreSQL returns the PostgreSQL dialect. Everything specific to PostgreSQL belongs in
// this file or in the *.postgres.sql files.
func postgreSQL() *Traits {
	return &Traits{
		Name: PostgreSQL,
		// READ COMMITTED is enough. A transaction first locks one row for each of its slots, which
		// serializes the transactions of a slot. Every statement after the lock sees all earlier
		// commits.
		Begin:         "BEGIN ISOLATION LEVEL READ COMMITTED",
		BeginSnapshot: "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY",
		Clock:         "SELECT clock_timestamp()",
		scanClock:     scanTimestamp,
		Now:           "SELECT clock_timestamp()",
		Unbounded:     "SET LOCAL statement_timeout = 0",
		Workers:       1,
		LockHold:      1,
		// A healthy background counting job records progress every 0.5 s, even when idle. After three missed
		// updates, another node takes over the job's slots.
		TakeOverAfter: 1500 * time.Millisecond,
		// Disabling a video waits for running writes by locking every slot once. It takes few locks at a
		// time, because the locks that it holds block writes while it waits for the next lock.
		BarrierSlots: 16,
		BarrierConns: 1,
		maxAge:       2 * time.Second,
		Settings:     postgresSettings,
	}
}

func scanTimestamp(row pgx.Row) (t time.Time, err error) {
	err = row.Scan(&t)
	return t, err
}

func postgresSettings(kind PoolKind, t Timeouts) map[string]string {
	if kind == PoolWrite && !guard.SessionLimits {
		return map[string]string{"application_name": string(kind)}
	}

	settings := withKeepAlive(withIndexLookups(limitsOf(kind, t)))
	if kind == PoolAdmin {
		settings["row_security"] = "off" // raise an error instead of hiding rows, which would make a recount too low
	}
	if kind == PoolWrite {
		settings["lock_timeout"] = milliseconds(t.HeadLock)
	}

	return settings
}

// withKeepAlive adds TCP settings with which PostgreSQL detects a dead client within 3 s, and releases
// the client's locks. Unlike the idle transaction timeout, these settings also work in the middle of a
// pipeline.
func withKeepAlive(settings map[string]string) map[string]string {
	settings["tcp_user_timeout"] = milliseconds(pgsession.TCPUserTimeout)
	settings["tcp_keepalives_idle"] = "1"
	settings["tcp_keepalives_interval"] = "1"
	settings["tcp_keepalives_count"] = "2"
	return settings
}

// withIndexLookups adds settings that force index lookups, even if tables are small or statistics are
// missing. They disable scans, hash joins, and materializing a whole index. Every statement on the
// request path looks up by key, so one generic plan serves all values. That plan stays cached until
// the next ANALYZE, so a scan chosen for a small table would still run after the table has grown.
func withIndexLookups(settings map[string]string) map[string]string {
	settings["enable_seqscan"] = "off"
	settings["enable_bitmapscan"] = "off"
	settings["enable_hashjoin"] = "off"
	settings["enable_mergejoin"] = "off"
	settings["enable_material"] = "off"
	settings["jit"] = "off" // if an index is missing, the huge cost of a disabled seqscan would trigger slow JIT compilation
	settings["plan_cache_mode"] = "force_generic_plan"
	return settings
}
