// Package pgsession sets up and checks the sessions of PostgreSQL. CockroachDB needs none of it.
//
//	pooler.go        applies session settings, with or without a connection pooler such as PgBouncer
//	send.go          sends a batch with the settings that a pooler drops
//	primary.go       checks that the current primary ran a statement
//	oldsnapshot.go   measures the age of the oldest open snapshot
//
// Every transaction that locks or writes must start with [SendBatch] or [Send].
// So must a read for a request: without statement_timeout, a blocked read outlives its client.
package pgsession
