// Package api implements the services of likewise.v1: [ReactionService] for users, [AdminService] for
// operators and [ChangeService] for other systems. It knows no protocol. Before a method runs, the interceptors of
// package rpc have authorized and validated the call. A method returns domain errors, and package rpc converts them.
//
// CONTRIBUTING.md has the steps to add an RPC.
//
// To add a limit, put its token bucket into package limits, and charge it in limits.go.
// To add a domain error, add a row to the error table of package rpc.
package api
