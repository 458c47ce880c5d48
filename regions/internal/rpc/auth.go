package rpc

import (
	"context"

	"likewise/regions/auth"
	"likewise/regions/internal/guard"
)

// Authenticate returns an Interceptor that identifies the caller by the bearer token, and puts the caller into
// the context. table maps each RPC's name to the access level that the RPC requires. Calls of an RPC that is
// not in table are rejected.
func Authenticate(authenticator *auth.Authenticator, table map[string]auth.Access) Interceptor {
	return ByKind(
		func(ctx context.Context, call *Call, next Handler) error {
			ctx, err := authenticator.Authorize(ctx, requiredAccess(table, call), call.Header)
			if err != nil {
				return err
			}
			return next(ctx, call)
		},
		func(ctx context.Context, call *Call, next Handler) error {
			if !guard.StreamAuth {
				return next(ctx, call)
			}
			return authenticator.AuthorizeStream(ctx, requiredAccess(table, call), call.Header,
				func(ctx context.Context) error { return next(ctx, call) })
		})
}

// requiredAccess returns the access level that the table requires for the call's procedure. A request that
// also asks for the caller's own reaction requires an authenticated user, even if the procedure is public.
func requiredAccess(table map[string]auth.Access, call *Call) auth.Access {
	access := table[call.Procedure]
	if read, ok := call.Request.(interface{ GetOwnReaction() bool }); ok && read.GetOwnReaction() && access != auth.AccessNone {
		return auth.AccessUser
	}
	return access
}
