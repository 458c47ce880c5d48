// Package groupcommit decides which writes share a transaction.
//
// While a transaction runs, the next batch collects. A write passes these files:
//
//	committer.go  queues the write, and waits for its reply
//	request.go    decides whether a write whose caller gives up is still committed
//	admission.go  refuses the write at once if it would wait too long
//	schedule.go   forms batches from the slots' queues, and starts them
//	retry.go      runs a batch, and puts the writes of a failed batch back in their queues
//	metrics.go    measures batches, commits and outcomes
//	trace.go      links the trace of each write to the span of its transaction
package groupcommit
