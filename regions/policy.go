package regions

import (
	"context"

	"connectrpc.com/connect"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/guard"
)

// accessTable returns the access level of each procedure. A procedure that is not in
// the table rejects all callers.
func (c Config) accessTable() map[string]auth.Access {
	counts := auth.AccessPublic
	if c.PrivateCounts {
		counts = auth.AccessUserOrService
	}
	return map[string]auth.Access{
		likewisev1connect.ReactionServiceSetReactionProcedure:       auth.AccessUser,
		likewisev1connect.ReactionServiceDeleteReactionProcedure:    auth.AccessUser,
		likewisev1connect.ReactionServiceCastVoteProcedure:          auth.AccessUser,
		likewisev1connect.ReactionServiceGetReactionProcedure:       auth.AccessUser,
		likewisev1connect.ReactionServiceBatchGetReactionsProcedure: auth.AccessUser,
		likewisev1connect.ReactionServiceListMyReactionsProcedure:   auth.AccessUser,
		likewisev1connect.ReactionServiceExportMyDataProcedure:      auth.AccessUser,
		likewisev1connect.ReactionServiceEraseMeProcedure:           auth.AccessUser,
		likewisev1connect.ReactionServiceGetCountsProcedure:         counts,
		likewisev1connect.ReactionServiceBatchGetCountsProcedure:    counts,
		likewisev1connect.ReactionServiceWatchCountsProcedure:       counts,
		likewisev1connect.AdminServiceSetVideoStateProcedure:        auth.AccessAdmin,
		likewisev1connect.AdminServiceVerifyVideoProcedure:          auth.AccessAdmin,
		likewisev1connect.AdminServiceListReactionsProcedure:        auth.AccessAdmin,
		likewisev1connect.AdminServiceEraseUserProcedure:            auth.AccessAdmin,
		likewisev1connect.AdminServiceListAuditsProcedure:           auth.AccessAdmin,
	}
}

// authenticate returns the interceptor that applies the access table and adds the caller to the context.
// A read of counts that also asks for the caller's own reaction needs a user.
func authenticate(authenticator *auth.Authenticator, table map[string]auth.Access) byKind {
	return byKind{
		func(next connect.UnaryFunc) connect.UnaryFunc {
			return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
				access := table[req.Spec().Procedure]
				if read, ok := req.Any().(interface{ GetOwnReaction() bool }); ok && read.GetOwnReaction() && access != auth.AccessNone {
					access = auth.AccessUser
				}
				ctx, err := authenticator.Authorize(ctx, access, req.Header())
				if err != nil {
					return nil, err
				}
				return next(ctx, req)
			}
		},
		func(ctx context.Context, conn connect.StreamingHandlerConn, next connect.StreamingHandlerFunc) error {
			if !guard.StreamAuth {
				return next(ctx, conn)
			}
			return authenticator.AuthorizeStream(ctx, table[conn.Spec().Procedure], conn.RequestHeader(), func(ctx context.Context) error { return next(ctx, conn) })
		},
	}
}
