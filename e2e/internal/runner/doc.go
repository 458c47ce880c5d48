// Package runner runs fault scenarios on a cluster with a simulated network, and verifies the outcome.
//
// [Runner.Run] takes every [Scenario] through these steps:
//
//  1. Wait until the cluster is healthy.
//  2. Start the workload in every region, and wait until it has succeeded for a second.
//  3. Call Scenario.Run, which injects faults.
//  4. Heal the remaining faults. Each fault must prove that it took effect.
//  5. Wait until the workload has succeeded for a second again, and stop it.
//  6. Compare the measured times and error counts with the scenario's [Limits].
//  7. Check the history, the counts at every node, and the change log.
//
// # The cluster
//
// The regions eu, us and ap are 40 ms apart. Each process has its own host in the simulated network:
//
//	eu-1, eu-2, us-1, …     the nodes, two in each region
//	primary                 the PostgreSQL primary, in eu
//	us-standby, ap-standby  hot standbys, from which the nodes of their region read counts
//	eu-clients, …           the source of a region's workload
//	eu-1-database, …        with ClusterConfig.ProxiedDatabase, a node's proxy to the primary
//
// Network faults do not affect the test's own connections. The test reaches the databases through Unix sockets, and
// calls the nodes from an IP address that belongs to no simulated region. A test package that uses the runner must
// call [netsim.RunInNamespace] in its TestMain.
package runner
