// Package txn runs one write transaction, and finds out whether it committed. It retries nothing. A slot
// is a partition of the reactions. Its head is the row that holds the next offset of its change log.
// Every writer locks that row first, which orders the slot's writes.
//
//	txn.go        locks the slots' heads and reads: the first round trip
//	fold.go       applies the rules for writes, without I/O: idempotency, video state, version, limits
//	write.go      writes rows, changes and counter shards with COMMIT: the second round trip
//	outcome.go    looks up a transaction whose COMMIT got no answer
//	health.go     probes whether the database accepts writes, after it has rejected a transaction
//	hotvideos.go  spreads a busy video's count over more counter shards
package txn
