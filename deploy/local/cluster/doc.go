// Package cluster runs several regions of likewise nodes on this machine, as child processes.
//
// [Start] migrates the database, gives each node its addresses, certificate and log file, and returns when all nodes
// are healthy. By default the nodes listen on loopback, and a [wan.Network] delays the calls between regions. Gossip
// and database connections are not delayed. Alternatively, the caller can create a network namespace for each node, and
// pass the namespaces in Config.HostOf.
//
// A caller can kill, pause, drain and restart a node. A restarted node keeps its addresses.
// On Linux, no node outlives the calling process.
package cluster
