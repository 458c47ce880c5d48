// Package check decides from what clients saw, and from what the database holds
// in the end, whether Likewise kept its promises.
//
// Every check is a pure function that returns what it found wrong, and nothing
// if all is well:
//
//   - [Linearizable]: Set and Get of one (video, user) behave as one register
//     with versions, conditions and idempotency keys, whatever happened in between,
//     and no Set has its effect while its video takes none;
//   - [Versions]: versions only rise, and none is given to two states. It is
//     implied by the first, costs next to nothing, and names the culprits;
//   - [Count]: what is shown in each region, what is stored, and what the rows
//     add up to are the same;
//   - [Log]: the change log has no gap, and replayed from its beginning it gives
//     the reaction rows, the counter shards and the heads.
//
// Others judge what clients were told while writers ran:
//
//   - [CountReads]: a count holds every write acknowledged before its as-of, the write
//     whose token was sent along, and none that nobody sent; and no as-of is a time
//     to come. [LikeTracker.Check] does so for likes alone, at once;
//   - [MaxStaleness]: it is no older than its caller allowed;
//   - [MonotonicAsOf]: the as-ofs of one node do not go back;
//   - [VideoStates]: videos take reactions when they should, and only then;
//   - [DisabledVideoCounts]: counts of a video that takes none do not change.
//
// [FailoverTime], [RecoveryTime] and [MaxUnavailability] say how long a fault was felt.
//
// The search of Linearizable is porcupine's, one for each key. What makes it fast
// on keys that many fight over: versions say which operation made which state, Sets
// of one request under one idempotency key are one Set, and an operation of unknown
// outcome is tried only where a version is missing that nobody was told of making.
// 3,000 operations of 36 clients on one key, half of them of unknown outcome, took a
// third of a second, and 68,000 on 10,000 keys half a second of one processor; see
// BenchmarkLinearizable.
//
// The tests of this package hold a bad history for each kind of anomaly: a
// checker that cannot fail proves nothing. And what the search decides is what a
// trial of all orders does, on small histories of all kinds.
package check
