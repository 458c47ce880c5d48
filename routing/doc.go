// Package routing decides which node writes a reaction:
//
//	(video, user) → slot → home region → serving region → home node
//
// [SlotOf] computes the slot with a hash that never changes. The [Topology], which the database
// stores, gives each slot a home region. The last two steps use rendezvous hashing over the regions
// and nodes that are ready. A [Map] is an immutable snapshot of the topology and the nodes.
//
// A map does no I/O and reads no clock.
//
// # A map is a hint
//
// The database orders the writes of a slot, and any node can commit any slot. Nodes with different
// maps are slower, but their counts stay correct. Never base a lock, a lease or a fence on a map.
//
// Maps with the same topology and the same nodes give the same routes. When a node joins or leaves
// a region that has other ready nodes, only the slots of that node move.
//
// # Gossip
//
// Each node publishes an entry: its region, peer address, state and topology epoch. The entry is the
// node's metadata in hashicorp/memberlist, which encrypts, orders, broadcasts and repairs it.
// To gossip a new field, add the field to the type entry.
//
// A memberlist member is one process, named "name#incarnation". The map lists the live process with
// the highest incarnation of each name. So a restarted node takes over its name at any address,
// before the failure detector notices that the old process is dead.
//
// The map is eventually consistent. A change of state usually spreads within a second, and
// detecting a crash takes several seconds. Gossip does not notice a partial partition, in which a
// third node reaches both sides. Callers must therefore also watch their own calls.
//
// # Admission
//
// A starting node has empty metadata, so no other node routes to it. It announces its entry after
// it has checked the other members for conflicts. A conflict in the first seconds ends [Gossip.Run]
// with a [NameTakenError], a [SeedsRefusedError] or a [TopologyConflictError].
//
// An admitted node never stops because of another node. If two admitted nodes conflict, for example
// after a partition, they log an error. The metrics likewise_routing_name_conflicts and
// likewise_routing_topology_conflicts count such conflicts.
package routing
