// Package counts reads counts from the primary or from a follower, a replica in the node's region.
// Each count has an as-of: a time such that the count includes every write acknowledged before that time.
//
// counts.go reads and sums a video's counter shards. storage.Tally defines which reactions are counted.
// changes.go reads the updates of all counts after a position.
// follower.go tracks whether the region's follower can serve reads.
// standby.go checks a PostgreSQL standby, and staleread.go checks CockroachDB's local replicas.
package counts
