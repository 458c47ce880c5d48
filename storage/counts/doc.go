// Package counts reads counts from the primary or from a follower, each with its as-of time.
//
// counts.go has every query of counts: a new kind of count belongs there.
// follower.go tracks whether the region's follower can serve reads.
// standby.go checks a PostgreSQL standby, and staleread.go checks CockroachDB's local replicas.
package counts
