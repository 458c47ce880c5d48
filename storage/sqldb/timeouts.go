package sqldb

import (
	"fmt"
	"time"
)

// Timeouts bounds the waits for the database. Every field must be positive. A node always uses
// [DefaultTimeouts]; tests choose other values.
type Timeouts struct {
	// Connect bounds opening one connection, including the login.
	Connect time.Duration
	// Ping bounds one trivial round trip, such as the TCP handshake with one host.
	Ping time.Duration
	// Read bounds one read from the primary.
	Read time.Duration
	// Attempt bounds one transaction on the client side. The server's own timeouts are shorter,
	// so Attempt expires only if the network link is dead.
	Attempt time.Duration
	// Heartbeat bounds one heartbeat. The primary counts as down if heartbeats fail for longer.
	Heartbeat time.Duration
	// Placement bounds a read of the region that stores each slot. CockroachDB only.
	Placement time.Duration

	// Statement is the statement_timeout of sessions on the primary.
	Statement time.Duration
	// IdleInTransaction is the idle_in_transaction_session_timeout. It frees the locks of a node that
	// stops between a transaction's two round trips. For a healthy node that gap is a millisecond.
	IdleInTransaction time.Duration
	// Lock is the lock_timeout of sessions that may write.
	Lock time.Duration
	// HeadLock is the lock_timeout of write batches on PostgreSQL. A batch first locks one row for each of its
	// slots, and normally waits for one commit at most. The default exceeds deadlock_timeout (1 s); otherwise a
	// deadlock would be reported as a lock timeout.
	HeadLock time.Duration

	// FollowerRead bounds a follower read. The follower is in this region and normally responds in
	// 1 to 2 ms, so after this long the caller should try the primary.
	FollowerRead time.Duration
	// StandbyCheck bounds one health check of a PostgreSQL standby.
	StandbyCheck time.Duration
	// Probe is the statement_timeout of the query that tests whether CockroachDB's local replicas can serve reads. A
	// client-side timeout would close the connection, and during a network partition the node may be unable to log
	// in again.
	Probe time.Duration
}

// DefaultTimeouts returns the timeouts of a node.
func DefaultTimeouts() Timeouts {
	return Timeouts{
		Connect:           3 * time.Second,
		Ping:              time.Second,
		Read:              4 * time.Second,
		Attempt:           5 * time.Second,
		Heartbeat:         time.Second,
		Placement:         2 * time.Second,
		Statement:         4 * time.Second,
		IdleInTransaction: 2 * time.Second,
		Lock:              3 * time.Second,
		HeadLock:          1500 * time.Millisecond,
		FollowerRead:      time.Second,
		StandbyCheck:      500 * time.Millisecond,
		Probe:             400 * time.Millisecond,
	}
}

// Validate returns an error unless every field is positive.
func (t Timeouts) Validate() error {
	if min(t.Connect, t.Ping, t.Read, t.Attempt, t.Heartbeat, t.Placement, t.Statement,
		t.IdleInTransaction, t.Lock, t.HeadLock, t.FollowerRead, t.StandbyCheck, t.Probe) <= 0 {
		return fmt.Errorf("every field of Timeouts must be positive, have %+v", t)
	}
	return nil
}

// connectAndPing bounds a login and one trivial query.
func (t Timeouts) connectAndPing() time.Duration { return t.Connect + t.Ping }

// statement returns the statement_timeout for a kind of connection pool.
func (t Timeouts) statement(kind PoolKind) time.Duration {
	switch kind {
	case PoolFollower:
		return t.FollowerRead
	case poolProbe:
		return t.Probe
	case poolHeartbeat:
		return t.Heartbeat
	default:
		return t.Statement
	}
}
