// Package workload simulates users of the public API and records their operations.
//
// A [Workload] runs a fixed number of clients in each region. The clients like, dislike and undo.
// They also send duplicates, retry after a timeout, and write one reaction from two regions at once.
// Video popularity follows a Zipf distribution, and one video is hot. A [Mix] adds contended keys,
// conditional writes, replayed idempotency keys, more kinds of count reads, and disabled videos.
//
// The clients record every operation in a [History]. Tests pass the history to the checkers in
// e2e/check. The demo must not import e2e, so it uses the simpler check [Lost].
package workload
