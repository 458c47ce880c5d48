// Package gateway turns HTTP requests into RPCs. One handler serves Connect, gRPC,
// gRPC-Web, REST and Server-Sent Events, and every protocol passes through the same
// interceptors to the same service methods.
//
// Decoding is strict. An unknown, repeated or misspelled field is an error, because a
// misspelled condition must not become an unconditional write. Requests have size limits,
// and the size of an error does not depend on the size of the request.
//
// Where to make a change:
//
//   - A new RPC or REST route needs no change here. The gateway reads both from the .proto files.
//   - A new embedded page is one line in pages.go.
//   - A page that shows the state of the node, such as /healthz, is passed in Config.Pages.
//   - The HTTP status of a domain error is in the error table of package rpc. problem.go
//     lists only the errors of HTTP itself, such as 405.
package gateway
