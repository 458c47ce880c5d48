// Package storage is the contract between a store and its callers: ids, reactions, counts and errors.
//
// The truth is one row per (video, user). A [Set] is a transition of that row. One transaction
// changes the row, appends a change to the slot's log, and updates a counter shard. A slot is one of
// 256 partitions of the rows. A counter shard is one of the rows that sum to a video's count.
// With asynchronous counting, a background job updates the counter shard later.
//
//   - Writes and reads of one (video, user) are linearizable, through any node.
//   - A successful write is as durable as the database.
//   - After [ErrOutcomeUnknown], a write may have been applied. After any other error, it was not.
//   - Counts include every write that was acknowledged before their as-of.
//
// This package holds only types and does no I/O. reaction.go has ids and reactions, set.go a write,
// tally.go the numbers that are counted, shards.go their sum, video.go a video's state,
// and change.go the cause of a change.
//
// A package imports only packages that are listed below it:
//
//	moderation, transfer                    an owner's operations; import and export
//	changes, erasure, retention             features that use a Store
//	sqlstore, statements                    the Store; the list of all SQL statements
//	groupcommit, projection, reconcile      batches of writes; jobs that maintain the counts
//	internal/txn, internal/counts, schema   one transaction; count reads; tables
//	sqldb                                   connections, statements, SQLSTATEs
//	internal/pgsession                      pools, sockets, session settings and checks of the server
//	storage, guard, failurelog              the contract; switches for safety checks; a log for repeated failures
//
// Only tests use storagetest, which starts databases, and internal/sqltext.
// ARCHITECTURE.md has a glossary.
package storage
