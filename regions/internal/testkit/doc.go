// Package testkit has the fakes that the tests of a node share.
//
//   - [Database] keeps reactions and counter shards in memory. [Store] is one node's access to a
//     Database, with hooks that delay or fail calls.
//   - [Network] connects listeners and dialers in memory, so that whole nodes run in the fake time
//     of testing/synctest. It can delay, refuse, stall, drop and reset traffic between nodes.
//   - [Routes] holds a routing map that a test can replace.
//   - [CA] issues TLS certificates.
//
// The package imports no other package of regions, so the tests of each package can use it.
package testkit
