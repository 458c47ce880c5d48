package sqldb

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage"
	"likewise/storage/failurelog"
)

// Class is the outcome of a transaction that returned an error.
type Class int

// The outcomes of a failed transaction.
const (
	// Restart means that the transaction was rolled back because of a conflict. The batch can be retried
	// immediately.
	Restart Class = iota
	// Outage means that the transaction applied nothing, and its writes did not cause the error.
	// Examples are a lock timeout, a lost session and a server that is down.
	Outage
	// Broken means that the transaction applied nothing, and one of its own writes may have caused the error.
	Broken
	// Unknown means that the transaction may have been committed.
	Unknown
)

func (c Class) String() string {
	return [...]string{"restart", "outage", "broken", "unknown"}[c]
}

// Stage is how far a transaction had progressed when it failed.
type Stage int

// The stages at which a transaction can fail.
const (
	// BeforeCommit means that COMMIT was not sent.
	BeforeCommit Stage = iota
	// CommitSent means that a statement before COMMIT failed, but COMMIT was in the same round trip
	// and may have reached the database.
	CommitSent
	// AtCommit means that COMMIT itself returned the error.
	AtCommit
	// Committed means that COMMIT succeeded, and a later statement failed.
	Committed
)

// Classify derives a transaction's outcome from its error, on both databases. No other
// code maps SQLSTATEs to outcomes. It never reads message text.
func Classify(err error, at Stage) Class {
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	switch {
	case at == Committed:
		return Unknown // the caller then checks the change log, and finds the transaction committed
	case errors.Is(err, storage.ErrStaleMap):
		return Broken
	case !answered:
		return classifyClientError(err, at)
	}

	switch state := pgErr.SQLState(); {
	case isRestart(state):
		return Restart
	case at == AtCommit && !definiteAtCommit(state):
		return Unknown
	case at == CommitSent && !fromExecutor(state):
		return Unknown
	case isOutage(state):
		return Outage
	default:
		return Broken
	}
}

// classifyClientError classifies errors that the server did not send: a failed dial, a
// broken connection, a deadline.
func classifyClientError(err error, at Stage) Class {
	if at == BeforeCommit || pgconn.SafeToRetry(err) {
		return Outage
	}
	return Unknown
}

// isRestart reports whether a SQLSTATE means that a conflict rolled back the whole
// transaction, even if COMMIT returned it.
func isRestart(state string) bool {
	return state == "40001" || // serialization_failure; CockroachDB's deadlocks, too
		state == "40P01" // deadlock_detected
}

// definiteAtCommit reports whether a COMMIT that returned this SQLSTATE certainly failed.
// Only the violation of a deferred constraint proves that.
func definiteAtCommit(state string) bool { return ofClass(state, "23") }

// fromExecutor reports whether this SQLSTATE, from a statement pipelined before COMMIT, proves that COMMIT did not
// run. Most errors do, because the server skips the rest of a pipeline after a failure. CockroachDB's "result is
// ambiguous" does not. Nor does a connection error, which may come from a proxy while the server goes on to commit.
func fromExecutor(state string) bool {
	return len(state) == 5 &&
		state != "40003" && // statement_completion_unknown: CockroachDB's ambiguous results
		!ofClass(state, "08") // connection exception
}

// isOutage reports whether a SQLSTATE blames the database or the connection, not the transaction's
// writes. It is only for statements before COMMIT, whose failure means that nothing was applied.
func isOutage(state string) bool {
	for _, class := range []string{
		"08", // connection exception
		"25", // transaction state: a session that timed out, is read-only, or was left behind by another transaction
		"53", // insufficient resources: connections, memory, disk
		"57", // operator intervention: timeout, cancel, shutdown, a node that drains
		"58", // system error; CockroachDB's ranges without a quorum
	} {
		if ofClass(state, class) {
			return state != "53400" // configuration_limit_exceeded: a smaller batch may succeed
		}
	}

	switch state {
	case "40003", // statement_completion_unknown: without COMMIT, nothing was applied
		"3F000", "42P01", "42P10", // the schema, a table or its primary key is missing: pg_restore is running
		"42501",          // insufficient_privilege: pg_restore restores the grants last
		"55P03",          // lock_not_available: lock_timeout
		"XXC01", "XXC02", // CockroachDB's licence: missing, or its limit on open transactions
		"XXUUU", // CockroachDB's uncategorized errors: clock skew, a partitioned node
		"":      // no state at all
		return true
	}
	return false
}

// SQLState returns the code of a server's error, or "" for any other error.
func SQLState(err error) string {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		return pgErr.Code
	}
	return ""
}

// ofClass reports whether a SQLSTATE is of a class, its first two characters.
func ofClass(state, class string) bool { return strings.HasPrefix(state, class) }

// IsStalePlacement reports whether err may mean that the node's slot-to-region map is outdated. The statement then
// looked for rows in the wrong region, or named a region column that has since been dropped.
func IsStalePlacement(err error) bool {
	return errors.Is(err, storage.ErrStaleMap) || SQLState(err) == "42703" // undefined_column
}

// EndsSession reports whether a connection should be closed after err, because a new connection may not
// have the problem. Otherwise ROLLBACK is enough, which spares an overloaded database another login.
func EndsSession(err error) bool {
	switch state := SQLState(err); state {
	case "57014": // query_canceled: statement_timeout
		return false
	case "":
		return true
	default:
		return ofClass(state, "08") || ofClass(state, "25") || ofClass(state, "57")
	}
}

// RecordPoll records the result of a background job's search for work, in one log for all jobs. It returns err
// marked as already logged, so that a job without work does not report that its work has failed.
//
// RecordPoll logs no connection failure, because the heartbeat logs outages. It does log a refused login: the
// heartbeat keeps its connection open, and would not notice that problem.
func (db *DB) RecordPoll(err error) error {
	if err == nil {
		db.polls.Record(nil)
		return nil
	}

	if !EndsSession(err) {
		db.polls.Record(err)
	}
	return failurelog.ReportedError{Err: err}
}

// IsRejection reports whether the database refused a connection or a statement. Conflicts, timeouts and a lack of
// free connections are not rejections, because load alone can cause them.
func IsRejection(err error) bool {
	if _, refused := errors.AsType[*pgconn.ConnectError](err); refused {
		return !errors.Is(err, context.DeadlineExceeded) && SQLState(err) != "53300" // too_many_connections
	}

	state := SQLState(err)
	return state != "" && !isRestart(state) && !IsLockTimeout(err) && state != "57014" // query_canceled: statement_timeout
}

// IsInvalidRow reports whether err is a data exception or a constraint violation. Other rows may still be accepted.
func IsInvalidRow(err error) bool {
	return ofClass(SQLState(err), "22") || ofClass(SQLState(err), "23")
}

// IsThrottled reports whether CockroachDB limits open transactions because it has no valid licence.
func IsThrottled(err error) bool { return SQLState(err) == "XXC02" }

// IsLockTimeout reports whether a wait for a lock timed out.
func IsLockTimeout(err error) bool { return SQLState(err) == "55P03" } // lock_not_available

// IsShutdown reports whether the server ended a session because it is shutting down or, on
// CockroachDB, draining.
func IsShutdown(err error) bool { return SQLState(err) == "57P01" } // admin_shutdown

// IsNegativeCounter reports whether the database refused to let a count fall
// below zero. A missing counter shard counts as zero.
func IsNegativeCounter(err error) bool {
	if errors.Is(err, errShardMissing) {
		return true
	}

	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pgErr.SQLState() == "23514" && // check_violation; CockroachDB's error does not name the table
		(pgErr.ConstraintName == "counter_shards_likes_check" || pgErr.ConstraintName == "counter_shards_dislikes_check")
}

// unsupported reports whether a statement failed because it uses a feature that the server lacks or denies to this
// user.
func unsupported(err error) bool {
	return slices.Contains([]string{
		"0A000", // feature_not_supported
		"42501", // insufficient_privilege
		"42883", // undefined_function
		"55000", // object_not_in_prerequisite_state
	}, SQLState(err))
}

// readOnly reports whether the server refused to write, as a standby does.
func readOnly(err error) bool { return SQLState(err) == "25006" } // read_only_sql_transaction

// IsUndefinedTable reports whether a table or its schema does not exist.
func IsUndefinedTable(err error) bool { return SQLState(err) == "42P01" || SQLState(err) == "3F000" }

// Unavailable wraps a read error in an UnavailableError, unless the statement or the context caused it.
// It returns nil for nil.
func Unavailable(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}

	_, refused := errors.AsType[*pgconn.ConnectError](err) // a failed login counts as unavailable, whatever its SQLSTATE
	if !refused && Classify(err, BeforeCommit) == Broken {
		return err
	}
	return &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: err}
}

// These errors replace the database's message when a statement aborts its transaction on purpose, after a failed
// check.
var (
	errShardMissing    = errors.New(`a count cannot be lowered, because its counter shard is missing: run "likewise reconcile"`)
	errReactionChanged = errors.New("a reaction changed since it was read: another program has written the table reactions")
	errCursorMoved     = errors.New("another projector moved a cursor first")
)

// conditionError is the error of a statement that aborted its transaction because a condition did not hold.
type conditionError struct {
	meaning, cause error
}

func (e *conditionError) Error() string   { return e.meaning.Error() }
func (e *conditionError) Unwrap() []error { return []error{e.meaning, e.cause} }

// explainCondition gives a readable message to an error that a statement raised on purpose. Plain SQL has no RAISE,
// so a statement aborts by casting a text such as 'counter shard missing' to an integer. explainCondition finds that
// text in the cast error, and wraps the error.
func explainCondition(err error) error {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || pgErr.Code != "22P02" { // invalid_text_representation
		return err
	}

	for text, meaning := range map[string]error{
		"counter shard missing":                  errShardMissing,
		"reaction changed since it was read":     errReactionChanged,
		"another projector moved a cursor first": errCursorMoved,
	} {
		if strings.Contains(pgErr.Message, text) {
			return &conditionError{meaning, err}
		}
	}
	return err
}
