// Package cockroach starts a CockroachDB cluster for a demo or a test.
//
// The package downloads nothing. It runs Options.Binary, or "cockroach" from the PATH, and otherwise returns
// an error. It does not use the testserver of cockroach-go, because that library downloads
// binaries, leaves servers behind when a test is killed, and has no regions with several nodes.
//
// [Start] has three modes:
//
//   - By default it starts one in-memory process for each node, in the caller's regions, without delays.
//   - With Options.Global it runs "cockroach demo --global", which simulates the latency between [GlobalRegions].
//   - With Options.URL it starts nothing, and connects to a running cluster.
//
// A started cluster listens only on loopback, without TLS or a password, so do not use it on a shared machine.
// On Linux, no node outlives the calling process.
//
// No test of this package starts a cluster.
package cockroach
