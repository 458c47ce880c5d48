// Package routing decides which node writes a reaction:
//
//	(video, user) → slot → home region → serving region → home node
//
// [SlotOf] computes the slot with a hash that never changes. The [Topology], which the database
// stores, gives each slot a home region. The last two steps use rendezvous hashing over the regions
// and nodes that are ready. A [Map] is an immutable snapshot of the topology and the nodes.
//
// The package is pure: it does no I/O and reads no clock. Package
// [likewise/routing/membership] keeps a node's map current.
//
// # A map is a hint
//
// The database orders the writes of a slot, and any node can commit any slot. Nodes with different
// maps are slower, but their counts stay correct. Never base a lock, a lease or a fence on a map.
//
// Maps with the same topology and the same nodes give the same routes. When a node joins or leaves
// a region that has other ready nodes, only the slots of that node move.
package routing
