// Package workload is a client of Likewise that behaves like many impatient
// people at once, and remembers what it was told.
//
// A [Traffic] runs a bounded number of clients per region from one seed. They
// like, switch, undo and repeat; they send the same request several times at
// once, give up on a reply and ask again under the same idempotency key, and
// let one user act from two regions at the same moment. Videos are drawn from a
// Zipf distribution, and one of them is hot.
//
// With [More] they also fight over single reactions from all regions, expect
// versions, send old idempotency keys again, look at counts with ages and tokens,
// one by one and in batches, and go on while an administrator disables and enables
// videos.
//
// Everything that was asked and answered becomes an [Op] of a [History]. Pure
// functions judge it afterwards: [Lost] compares a history with the final
// strong reads of its keys, [Drift] compares shown counts with recounts; and those
// of package check judge the rest. An operation is OK, failed or unknown. What the
// service refused on its merits has failed, and [Op].Refused says why.
//
// The package knows the public API and nothing else: no database, no cluster,
// no testing package.
package workload
