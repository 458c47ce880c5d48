// Package peer sends each write and strong read of a reaction to the node that should serve it.
// It also serves the calls that other nodes forward to this node.
//
// Any node can commit a write to any slot (a partition of the reactions). But if one node gets all writes of a
// slot, it can commit them in batches. So a [Router] tries the slot's home node first, and then the slot's
// fallback nodes. A node never forwards a call that was forwarded to it.
//
// # When a node fails
//
// The outcome of an attempt decides the next step:
//
//   - The node has certainly not applied the write: the Router tries the next node.
//   - The node has rejected the write, for example as overloaded: the client gets the rejection.
//   - The node may have applied the write: the Router tries the next node only if the write has an
//     idempotency key. Unless a later attempt succeeds, the client gets "outcome unknown".
//
// The Router skips a peer that did not answer, until a probe of that peer succeeds. After two
// unanswered attempts, the Router serves the call at this node, unless this node's database is down.
//
// # Timeouts
//
// [Config].HopTimeout, in config.go, sets how long a node waits for a peer. The default is one
// second. The timeouts for dialing and for dead connections are constants in the same file.
//
// A peer must start a write's COMMIT within HopTimeout. A timeout during the COMMIT would leave the outcome unknown.
// So both nodes wait longer for the result, unless the peer hangs or its database is down.
//
// # Files
//
//	router.go, router_read.go  the attempts of a write and of a read
//	candidates.go              the order in which a call tries nodes
//	outcome.go                 what an error proves about an attempt
//	client.go, health.go       one attempt at one peer; probes of peers that are down
//	queue.go, batch.go         writes to the same peer share a call
//	service.go, service_set.go the handlers for calls from other nodes
//	convert.go                 the messages of likewise.peer.v1
//	status.go, trace.go        a node's health for status pages; the spans of forwarded calls
package peer
