// Package membership keeps a [routing.Map] current. [Gossip] does so for a node of a cluster, and
// [Single] for a node that runs without other nodes. Both poll the database for the topology.
//
// # Gossip
//
// Each node publishes an entry: its region, peer address, state, version and topology epoch. The library
// hashicorp/memberlist carries the entry as the node's metadata. The library encrypts and broadcasts updates,
// discards outdated updates, and recovers lost updates. To gossip a new field, add the field to the struct
// [entry].
//
// To memberlist, each process is a separate member, named "name#incarnation". The incarnation is a number that
// increases at each restart of a node. For each node name, the routing map lists the live process with the highest
// incarnation. So a restarted process replaces the old process at once, even at a new address, and even before
// memberlist detects that the old process is dead.
//
// The map is eventually consistent. A change of state usually spreads within a second, and detecting a crash takes
// several seconds. If two nodes cannot reach each other but a third node reaches both, gossip still reports both
// as alive. So callers must handle failed RPCs even to nodes that the map lists as ready.
//
// # Admission
//
// A starting node has empty gossip metadata, so no other node routes to it. The node publishes its metadata only
// after it has checked that no other member has its name or uses a different database. If a check fails in the
// first seconds, [Gossip.Run] returns a [NameTakenError] or a [TopologyConflictError]. If the seeds reject the
// node, Run returns a [SeedsRefusedError].
//
// A copy of the database has the same topology, so only the databases' identities reveal it. Both sides must
// publish their identities and read them again: see [entry.contradicts]. So a starting node on a copy publishes its
// metadata, and stops about a second later.
//
// A node that has passed these startup checks is "admitted", and never stops because of another node. Two admitted
// nodes may still turn out to have the same name or different databases, for example after a partition heals. They
// then keep running and log an error. The metrics likewise_routing_name_conflicts and
// likewise_routing_topology_conflicts count such conflicts.
package membership
