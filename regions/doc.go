// Package regions configures, wires, runs and drains one node. [New] builds a [Server], and
// [Server.Run] serves users, operators and other nodes, each on a listener of their own.
//
// # Packages
//
// In this table, a package imports only packages from the rows below its own. The packages auth, limits and status
// are in this directory. The other packages of rows 1 to 4 are in internal/.
//
//	5  regions     this package
//	4  api         implements the services of likewise.v1
//	3  gateway     turns HTTP requests of every protocol into RPCs
//	   peer        forwards a reaction to its home node, and serves other nodes
//	   inflight    bounds the memory of unfinished requests
//	2  rpc         holds the interceptors and the error table
//	1  auth        identifies the caller
//	   limits      limits the rate of each client
//	   status      describes the cluster and finds its problems
//	   tlsreload   gives each new connection the current certificate
//	   countcache  returns counts as fresh as the caller asks
//	   watch       pushes changed counts to streams
//	   graceful    shuts an HTTP server down without a failed request
//	0  storage, proto, routing
//
// A write passes through these packages in order: gateway, rpc (the interceptors), api, peer, storage.
// A read of counts goes from api to countcache, and is never forwarded to another node.
//
// Outside the table, package verify compares shown and stored counts, web embeds the browser client, and console embeds
// the owner's page. internal/guard lists the checks that tests can switch off, and internal/testkit has the fakes.
//
// Package nodetest tests running nodes.
// A mark such as "R12" in a test's comment names a row of e2e/REQUIREMENTS.md.
//
// # Where a change belongs
//
//	a new RPC                internal/api; CONTRIBUTING.md has the steps
//	a domain error           a row in internal/rpc/error_table.go
//	a limit                  a storage.Limit constant, listed in storage.AllLimits, and a bucket in limits/limits.go.
//	                         Reads and erasures are charged in internal/api/limits.go, and writes in
//	                         limits.Limiter.Receive (at the called node) and Decide (at the committing node).
//	                         The transaction refuses a write over its limit: see storage.Usage.
//	a step around each call  an Interceptor (internal/rpc/chain.go), added to the chains in
//	                         listeners.go and internal/peer/service.go
//	an embedded page         internal/gateway/pages.go
//	a page for operators     ops.go
//	a second token issuer    auth/config.go and auth/authenticator.go; auth/doc.go has the steps
//	a gossip field           ../routing/membership/entry.go
//	a peer's timeout         internal/peer/config.go
//	a step of the shutdown   drain.go
package regions
