package pgproxy

import (
	"strings"
	"time"
)

// Trigger is the event that activates an armed fault.
type Trigger int

const (
	// Immediately means that the fault waits for no event: it is active as soon as [Proxy.Arm] returns.
	Immediately Trigger = iota
	// commitSent occurs when a client sends a batch of messages with a COMMIT, before the proxy forwards the batch.
	commitSent
	// commitAcknowledged occurs when the server acknowledges a COMMIT, before the proxy forwards the reply.
	commitAcknowledged
	// idleInTransaction occurs when the server sends ReadyForQuery inside an open transaction.
	// The client still receives that message.
	idleInTransaction
)

// LinkState says whether the proxy works normally, blocks all traffic, delays all traffic or refuses new connections.
type LinkState int

const (
	healthy LinkState = iota
	// BlackHoled stops all traffic, including the closing of connections. The proxy delivers the
	// pending data when the fault heals.
	BlackHoled
	delayed
	refusing
)

// commitDelivery selects what a fault does with a client's COMMIT: drop it, delay it, or delay its whole pipeline.
type commitDelivery int

const (
	// dropCommit forwards the messages before the COMMIT, and closes the server connection.
	dropCommit commitDelivery = iota
	// delayCommit forwards the messages before the COMMIT at once, and the rest when the fault heals.
	delayCommit
	// delayFlush holds back the COMMIT and all messages sent with it, and forwards them when the fault heals.
	delayFlush
)

// Fault describes one way to break a connection. Create it with a function such as [DropCommitBefore].
type Fault struct {
	Name string
	When Trigger
	Link LinkState
	// Nth makes the fault trigger at the n-th occurrence of the event in [Fault.When]. Zero means the first
	// occurrence.
	Nth int
	// After, if not zero, makes the fault heal by itself this long after it has triggered.
	After time.Duration

	anySession  bool // see InAnySession
	delivery    commitDelivery
	stallClient bool          // the client's connection stays open, but carries no more data
	delay       time.Duration // added to each flush and each reply if Link is delayed
}

// OnNth returns a copy of the fault that triggers on the n-th matching event instead of the first.
func (f Fault) OnNth(n int) Fault {
	f.Nth = n
	return f
}

// InAnySession returns a copy of the fault that any database session can trigger. By default, a fault ignores all
// sessions of a Likewise node except those of its write pool, so that background jobs do not trigger the fault.
func (f Fault) InAnySession() Fault {
	f.anySession = true
	return f
}

// HealAfter returns a copy of the fault that heals by itself, d after it has triggered.
func (f Fault) HealAfter(d time.Duration) Fault {
	f.After = d
	return f
}

// appliesTo reports whether a session with this application_name can trigger the fault.
func (f Fault) appliesTo(application string) bool {
	pool, isNode := strings.CutPrefix(application, "likewise-")
	return f.anySession || !isNode || pool == "write"
}

// DropCommitBefore closes the connection before the COMMIT reaches the server. The transaction rolls back.
func DropCommitBefore() Fault {
	return Fault{Name: "drop COMMIT", When: commitSent, delivery: dropCommit}
}

// DropCommitReplyAfter closes the connection after the server has committed, before the client
// receives the reply.
func DropCommitReplyAfter() Fault {
	return Fault{Name: "drop COMMIT reply", When: commitAcknowledged}
}

// StallCommitReply discards the reply to a successful COMMIT and leaves the connection open.
// The client waits until its own timeout.
func StallCommitReply() Fault {
	return Fault{Name: "stall COMMIT reply", When: commitAcknowledged, stallClient: true}
}

// HoldCommit disconnects the client and delays its COMMIT until the fault heals. The transaction keeps its locks and
// commits late.
//
// Earlier statements in the COMMIT's pipeline reach the server at once. While PostgreSQL waits for the rest of a
// pipeline, idle_in_transaction_session_timeout does not apply.
func HoldCommit() Fault {
	return Fault{Name: "hold COMMIT and disconnect client", When: commitSent, delivery: delayCommit}
}

// StallCommit is like [HoldCommit], but the client's connection stays open and receives no reply.
func StallCommit() Fault {
	return Fault{Name: "hold COMMIT and stall client", When: commitSent, delivery: delayCommit, stallClient: true}
}

// HoldFlush disconnects the client and delays the COMMIT and all messages sent with it until the fault heals.
// The transaction commits late, unless idle_in_transaction_session_timeout has aborted it.
func HoldFlush() Fault {
	return Fault{Name: "hold flush and disconnect client", When: commitSent, delivery: delayFlush}
}

// BlackHole stops all traffic until the fault heals. Connections stay open and lose no data.
func BlackHole() Fault { return Fault{Name: "black hole", Link: BlackHoled} }

// BlackHoleInTransaction starts a [BlackHole] when a session becomes idle inside a transaction.
func BlackHoleInTransaction() Fault {
	return Fault{Name: "black hole in transaction", When: idleInTransaction, Link: BlackHoled}
}

// Delay delays each batch of client messages, and each reply, by d.
func Delay(d time.Duration) Fault { return Fault{Name: "delay", Link: delayed, delay: d} }

// Refuse resets new connections. Open connections keep working.
func Refuse() Fault { return Fault{Name: "refuse connections", Link: refusing} }

// Faults returns one fault of each kind.
func Faults() []Fault {
	return []Fault{
		DropCommitBefore(),
		DropCommitReplyAfter(),
		StallCommitReply(),
		HoldCommit(),
		StallCommit(),
		HoldFlush(),
		BlackHoleInTransaction(),
		BlackHole(),
		Delay(20 * time.Millisecond),
		Refuse(),
	}
}
