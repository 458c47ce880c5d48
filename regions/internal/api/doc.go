// Package api implements the services of likewise.v1: [ReactionService] for users, [AdminService] for
// operators and [ChangeService] for other systems. It knows no protocol. Before a method runs, the interceptors of
// package rpc have authorized and validated the call. A method returns domain errors, and package rpc converts them.
//
// To add an RPC:
//  1. Define it in proto/likewise/v1, with the rules of its fields, and generate the code.
//  2. Implement the method in the file of its subject: reactions.go, counts.go, batch.go, watch.go,
//     userdata.go, admin.go or changes.go.
//  3. Add a row to [AccessTable] in access.go. Without a row, every call is rejected.
//  4. For a REST path, add a route in package gateway.
//  5. If the reply has counts, build them with countsToProto, which hides dislikes as dislikes.go decides.
//
// To add a limit, put its token bucket into package limits, and charge it in limits.go.
// To add a domain error, add a row to the error table of package rpc.
package api
