// Package pgproxy is a PostgreSQL proxy that injects faults at exact points of a transaction.
//
// The proxy parses the wire protocol, so it can find the COMMIT in a pipeline and the server's
// reply to that COMMIT. A test can therefore lose a COMMIT, lose only the reply, or deliver the
// COMMIT late. A TCP proxy cannot separate these three cases.
//
// Pass a [Fault] to [Proxy.Arm]. The returned [ArmedFault] reports when the fault has triggered
// and whether the transaction has committed.
//
// The proxy forwards a client's messages unchanged, in flushes. A flush consists of all messages
// up to the next Sync, Flush or simple Query. The proxy declines TLS and GSS encryption. Its SQL
// scanner supports quotes and comments, but not dollar quotes.
package pgproxy
