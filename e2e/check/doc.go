// Package check verifies Likewise's invariants. Its inputs are a history of client
// operations, which package workload records, and a [Snapshot] of the database.
// Each checker returns the violations that it finds.
//
// Checkers of Sets and Gets:
//
//   - [Linearizable]: each (video, user) behaves as one register with versions,
//     conditional writes and idempotency keys.
//   - [VideoStates]: a disabled video rejects Sets, and an active video accepts them.
//
// Checkers of count reads:
//
//   - [CountReads]: a count includes every write that was acknowledged before the count's
//     as-of, and no write that was never sent. [LikeTracker] checks this without a history.
//   - [MaxStaleness]: a count is not older than the request allowed.
//   - [MonotonicAsOf]: the as-of that one node returns never decreases.
//   - [DisabledVideoCounts]: the counts of a disabled video do not change.
//
// Checkers of the database:
//
//   - [Log]: the change log has no gaps, and replaying it yields the stored rows and counter shards.
//
// [FailoverTime], [RecoveryTime] and [MaxUnavailability] measure how long a fault affected clients.
//
// The tests contain an invalid history for each anomaly, to prove that each checker can fail.
// They also compare Linearizable with a brute-force search on small random histories.
package check
