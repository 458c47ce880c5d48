// Package membership keeps a [routing.Map] current. [Gossip] does so for a node of a cluster, and
// [Single] for a node that runs without other nodes. Both poll the database for the topology.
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
package membership
