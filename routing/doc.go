// Package routing decides which node writes a reaction:
//
//	(video, user) → slot → home region → serving region → home node
//
// [SlotOf] computes the slot with a hash that never changes. The [Topology], which the database stores, gives each
// slot a home region. The serving region is the home region if that has a ready node; otherwise rendezvous hashing
// picks another region. Rendezvous hashing then picks the home node among the serving region's ready nodes. A
// [Map] is an immutable snapshot of the topology and the nodes.
//
// The package is pure: it does no I/O and reads no clock. Package
// [likewise/routing/membership] keeps a node's map current.
//
// # A map is a hint
//
// Routing affects only performance. Any node can commit a write to any slot, because the database serializes the
// writes. If nodes have different maps, writes are slower, but the counts stay correct. Two nodes may each
// consider itself a slot's home node, so never use a map for mutual exclusion.
//
// Maps with the same topology and the same nodes give the same routes. When a node joins or leaves
// a region that has other ready nodes, only the slots of that node move.
package routing
