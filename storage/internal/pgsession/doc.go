// Package pgsession sets up and checks the sessions of PostgreSQL. CockroachDB needs only the pools and the sockets.
//
//	pool.go          makes callers wait while the server has no connection left
//	limit.go         shares the server's remaining connections between the pools
//	netconn.go       limits concurrent logins, cancel requests and the wait for a dead socket
//	pooler.go        applies session settings, with or without a connection pooler such as PgBouncer
//	send.go          sends a batch with the settings that a pooler drops
//	primary.go       checks that the current primary ran a statement
//	oldsnapshot.go   measures the age of the oldest open snapshot
//
// Behind a pooler, only [SendBatch] and [Send] apply the timeouts. So every transaction that locks, writes or reads
// for a client must start with one of them. Otherwise a blocked statement could keep running after its client has
// left.
package pgsession
