// Package countcache returns the counts of videos, as fresh as the caller asks.
//
// The database has two sources. The follower is in this region, and lags. The primary has
// every acknowledged write, but may be in another region. A load reads one video's counter shards
// from one source. Concurrent calls share loads, and loads share queries.
//
// # Following the change log
//
// While clients read, [Cache.Run] polls the follower's change log, and pushes the changed counter shards into the
// entries. An entry that has missed no change follows the log: it gets each poll's as-of without a load.
// An epoch is a series of polls that have missed no change. It is unrelated to the topology's epoch.
//
//   - An entry starts to follow if its load covers the position that the polls had reached before the load.
//   - A poll that does not cover the last position comes from a standby with more lag, and is ignored.
//   - A gap (a restore, a trimmed log, too many changes) starts a new epoch, which no existing entry follows.
//   - A single entry stops following after a repair, a change of the video's state, an eviction, or about ten minutes.
//
// An entry that no poll renews expires within a second. The next call skips step 1 below, and loads the video.
//
// # When a read goes to the primary
//
// Each call has a [Freshness]: a maximum staleness, and optionally a consistency token. A call that
// is not strict also accepts stale counts, up to Config.MaxStale old, if no source has fresh counts.
//
//  1. If the cached counts meet the Freshness, the call returns them.
//  2. Otherwise the call loads from the follower, if the follower's last query succeeded and showed
//     a lag that is small enough for the Freshness. A call never waits for the follower to catch up.
//  3. The call loads from the primary if it skipped the follower. It also does so if the follower
//     failed, was too slow, or returned counts that do not meet the Freshness.
//     A primary load that started after the call arrived is recent enough for every Freshness.
//  4. If the primary fails, the call returns stale counts from the cache or from the follower.
//     If the call does not accept the stale counts, it returns a [StaleError].
//
// A call that has acceptable stale counts waits at most 500 ms for loads. Any other call gives the
// follower at most half of its time, and can fail with its context's error if the context ends.
// A source is down if its last query failed. While the primary is down, step 4 comes before step 3:
// a call loads from the primary only if neither the cache nor the follower has acceptable stale counts.
//
// The cache also loads from the primary in these cases:
//
//   - [Cache.Prefetch] skips the follower by the rule of step 2.
//   - [Cache.Invalidate] reports that this node has changed a video's state.
//   - [Cache.AfterWrite] gets a write without a usable counter shard.
//   - With asynchronous counting, a call that is strict or has a token waits for the projection.
//   - The primary is down, and a background probe checks whether it is back.
//
// # Time
//
// Cached counts have two timestamps that say up to when the counts include all acknowledged writes. Counts.AsOf is
// on the database's clock, and is returned to the caller. The internal timestamp freshAt is on this process's
// monotonic clock, and the cache measures staleness from it. freshAt is the start of the query, minus the follower
// lag if the query ran on the follower. The cache never uses this process's wall clock, which may differ from the
// database's clock.
//
// With asynchronous counting, a background job called the projection applies writes to the counter shards. AsOf
// accounts for the projection's lag, but freshAt does not. If that lag is large, a call with the zero Freshness
// accepts counts as old as Config.MaxAge plus the lag. A call that is strict or has a token waits for the
// projection. It fails with a [StaleError] if the projection is too far behind, the wait takes too long, or the
// primary fails.
//
// Start with freshness.go and fetch.go, which choose the source. loader.go batches loads into
// queries. entry.go merges loads with the counter shards that writes push. poll.go and expiry.go keep entries current.
package countcache
