package storage

import (
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// class is what an error says about the transaction that met it.
type class int

const (
	// restart: rolled back for the sake of another transaction. The same batch
	// is worth running again at once.
	restart class = iota
	// outage: nothing was applied, and the cause lies outside the batch: a lock
	// that is not free, a session or a server that went away.
	outage
	// broken: nothing was applied, and the batch itself may be the cause.
	broken
	// unknown: the transaction may have been committed.
	unknown
)

func (c class) String() string {
	return [...]string{"restart", "outage", "broken", "unknown"}[c]
}

// stage is how far an attempt had come when it met an error.
type stage int

const (
	// beforeCommit: COMMIT was not handed to the network.
	beforeCommit stage = iota
	// commitSent: COMMIT may have reached the database; the error came in place
	// of the answer to an earlier statement.
	commitSent
	// atCommit: the error came in place of the answer to COMMIT itself.
	atCommit
	// committed: COMMIT was answered with success, and what followed was not.
	committed
)

// classify is the only code that decides by SQLSTATEs what became of a
// transaction, on either database. It never reads message text.
func classify(err error, at stage) class {
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	switch {
	case at == committed:
		return unknown // the look-up finds it applied
	case errors.Is(err, ErrStaleMap):
		return broken
	case !answered:
		return classifyBroken(err, at)
	}
	switch state := pgErr.SQLState(); {
	case isRestart(state):
		return restart
	case at == atCommit && !definiteAtCommit(state):
		return unknown
	case at == commitSent && !fromExecutor(state):
		return unknown
	case isOutage(state):
		return outage
	default:
		return broken
	}
}

// classifyBroken is for errors that no server sent: a dial that failed, a
// connection that broke, a deadline.
func classifyBroken(err error, at stage) class {
	if at == beforeCommit || pgconn.SafeToRetry(err) {
		return outage
	}
	return unknown
}

// isRestart lists what says of a whole transaction that it was rolled back for
// the sake of another one, also in answer to COMMIT.
func isRestart(state string) bool {
	return state == "40001" || // serialization_failure; CockroachDB's deadlocks, too
		state == "40P01" // deadlock_detected
}

// definiteAtCommit reports whether a COMMIT that was answered so has surely
// not been applied: a constraint that is checked at commit.
func definiteAtCommit(state string) bool { return ofClass(state, "23") }

// fromExecutor reports whether an answer in place of an earlier statement
// proves that COMMIT was not run: the statements of a pipeline are run in order
// and none after one that failed. It does not where the database itself says
// that it does not know, nor where it may be a proxy that speaks of a
// connection behind it.
func fromExecutor(state string) bool {
	return len(state) == 5 &&
		state != "40003" && // statement_completion_unknown: CockroachDB's ambiguous results
		!ofClass(state, "08") // connection exception
}

// isOutage lists what is not the batch's fault. Whoever answers so has rolled
// back: the answer came in place of a statement before COMMIT.
func isOutage(state string) bool {
	for _, class := range []string{
		"08", // connection exception
		"25", // transaction state: a session that timed out, is read-only, or was left behind by another transaction
		"53", // insufficient resources: connections, memory, disk
		"57", // operator intervention: timeout, cancel, shutdown, a node that drains
		"58", // system error; CockroachDB's ranges without a quorum
	} {
		if ofClass(state, class) {
			return state != "53400" // configuration_limit_exceeded: a smaller batch may do
		}
	}
	switch state {
	case "40003", // before COMMIT there is nothing to be unsure of
		"3F000", "42P01", "42P10", // the schema, a table or its primary key is missing: pg_restore is running
		"42501",          // insufficient_privilege: pg_restore restores the grants last
		"55P03",          // lock_not_available: lock_timeout
		"XXC01", "XXC02", // CockroachDB's licence: missing, or its limit on open transactions
		"XXUUU", // CockroachDB's errors without a state: clocks apart, a node that lost others
		"":      // no state at all
		return true
	}
	return false
}

// ofClass reports whether a SQLSTATE is of a class, its first two characters.
func ofClass(state, class string) bool { return strings.HasPrefix(state, class) }

// misplaced reports whether an error can mean that rows do not lie in the region
// that a statement named: the head is not there, or the column is gone.
func misplaced(err error) bool {
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	return errors.Is(err, ErrStaleMap) || answered && pgErr.SQLState() == "42703" // undefined_column
}

// endsSession reports whether an outage is one of the session that met it, or may
// be: another one can do better. Otherwise a ROLLBACK makes the session as good as
// a new one, which would cost a log-in just when the database is in trouble.
func endsSession(err error) bool {
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	if !answered {
		return true
	}
	switch state := pgErr.SQLState(); state {
	case "57014": // query_canceled: statement_timeout
		return false
	case "":
		return true
	default:
		return ofClass(state, "08") || ofClass(state, "25") || ofClass(state, "57")
	}
}

// throttled reports whether the database takes fewer transactions than it is
// sent: CockroachDB's limit where its licence is not in order.
func throttled(err error) bool {
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	return answered && pgErr.SQLState() == "XXC02"
}

// lockedOut reports whether a lock was not to be had in time.
func lockedOut(err error) bool {
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	return answered && pgErr.SQLState() == "55P03" // lock_not_available
}

// leaving reports whether a server ended a session because it goes away itself:
// a shutdown, or a CockroachDB node that drains.
func leaving(err error) bool {
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	return answered && pgErr.SQLState() == "57P01" // admin_shutdown
}

// negativeCounter reports whether the database refused to let a count fall
// below zero.
func negativeCounter(err error) bool {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pgErr.SQLState() == "23514" && pgErr.TableName == "counter_shards"
}

// unsupported reports whether the server lacks or denies a function of the statement.
func unsupported(err error) bool {
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	return answered && slices.Contains([]string{
		"0A000", // feature_not_supported
		"42501", // insufficient_privilege
		"42883", // undefined_function
		"55000", // object_not_in_prerequisite_state
	}, pgErr.SQLState())
}

// readOnly reports whether the server refused to write, as a standby does.
func readOnly(err error) bool {
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	return answered && pgErr.SQLState() == "25006" // read_only_sql_transaction
}
