// Package rpc holds the code that all RPCs share: the interceptors, the errors, and the
// conversions of enums. It serves every protocol of the public server, and the peer server too.
//
// Each request becomes a [Call] and passes through a [Chain] of interceptors. An [Interceptor] is
// one function for unary calls and for streams. Connect, REST and Server-Sent Events use the same chain.
//
// A handler returns domain errors, such as those of package storage. [Observer.Observe] logs the
// error, and [ToConnect] replaces it with a public error: a code, a fixed message and typed details.
// A node that forwarded a call gets the domain error back from [FromPeer].
//
// Where to add:
//   - A domain error: one row of errorTable in error_table.go. The row gives the Connect code, the
//     HTTP status, the message, the detail, and the way back from a peer.
//   - A step around each call: an Interceptor in a new file of this package.
//     Put it into the public chain in package regions, and into the chain of package peer.
//   - An RPC or a limit: see package api.
package rpc
