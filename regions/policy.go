package regions

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/guard"
	"likewise/storage"
)

// Scopes that a token may carry, in its claim 'scope' or 'scp'.
const (
	// ScopeAdmin is for those who run the site.
	ScopeAdmin = "likewise:admin"
	// ScopeService is for programs that act for no user.
	ScopeService = "likewise:service"
)

// access says who may call a procedure. Its zero value is nobody.
type access int

const (
	accessNobody access = iota
	accessPublic        // everybody; an invalid token is ignored
	accessCaller        // whose token names a user, or carries one of the scopes
	accessUser          // whose token names a user
	accessAdmin         // whose token carries ScopeAdmin and the claim 'sub'
)

// accessTable says for each procedure who may call it. A procedure that is not in
// it can be called by nobody.
func (c Config) accessTable() map[string]access {
	counts := accessPublic
	if c.PrivateCounts {
		counts = accessCaller
	}
	return map[string]access{
		likewisev1connect.ReactionServiceSetReactionProcedure:       accessUser,
		likewisev1connect.ReactionServiceDeleteReactionProcedure:    accessUser,
		likewisev1connect.ReactionServiceCastVoteProcedure:          accessUser,
		likewisev1connect.ReactionServiceGetReactionProcedure:       accessUser,
		likewisev1connect.ReactionServiceBatchGetReactionsProcedure: accessUser,
		likewisev1connect.ReactionServiceListMyReactionsProcedure:   accessUser,
		likewisev1connect.ReactionServiceExportMyDataProcedure:      accessUser,
		likewisev1connect.ReactionServiceEraseMeProcedure:           accessUser,
		likewisev1connect.ReactionServiceGetCountsProcedure:         counts,
		likewisev1connect.ReactionServiceBatchGetCountsProcedure:    counts,
		likewisev1connect.ReactionServiceWatchCountsProcedure:       counts,
		likewisev1connect.AdminServiceSetVideoStateProcedure:        accessAdmin,
		likewisev1connect.AdminServiceVerifyVideoProcedure:          accessAdmin,
		likewisev1connect.AdminServiceListReactionsProcedure:        accessAdmin,
		likewisev1connect.AdminServiceEraseUserProcedure:            accessAdmin,
		likewisev1connect.AdminServiceListAuditsProcedure:           accessAdmin,
	}
}

// permissionDeniedError refuses a caller who is known, and says what is missing.
type permissionDeniedError struct{ Say string }

func (e *permissionDeniedError) Error() string { return e.Say }

func permissionDenied(say string) error { return &permissionDeniedError{Say: say} }

// Sentences for callers whose token is good, and not enough.
var (
	errNobodyMay    = permissionDenied("no caller may use this procedure")
	errNeedsAdmin   = permissionDenied(fmt.Sprintf("this call needs the scope %s: ask the token's issuer for one that carries it in its claim 'scope'", ScopeAdmin))
	errNeedsSubject = permissionDenied("this call needs a token with the claim 'sub': the log must name the administrator")
	errNeedsSome    = permissionDenied(fmt.Sprintf("this call needs a token that names a user, or one with the scope %s or %s", ScopeService, ScopeAdmin))
)

var errProxied = permissionDenied("this node uses the development secret and refuses calls through a proxy: call it directly, or start it with a secret or key set of your own")

// allow decides whether a caller with a good token may have that access.
func (a access) allow(who caller, say sentences) error {
	switch a {
	case accessPublic:
		return nil
	case accessCaller:
		if who.user == "" && !who.has(ScopeService) && !who.has(ScopeAdmin) {
			return errNeedsSome
		}
		return nil
	case accessUser:
		if who.user == "" {
			return say.user
		}
		return nil
	case accessAdmin:
		if !who.has(ScopeAdmin) {
			return errNeedsAdmin
		}
		if who.subject == "" && guard.AdminSubject {
			return errNeedsSubject
		}
		return nil
	case accessNobody:
	}
	return errNobodyMay
}

// authenticate finds out who calls, by the bearer token, refuses who may not, and
// puts the caller into the context. Nothing else ever does.
func authenticate(auth *authenticator, table map[string]access) byKind {
	return byKind{
		func(next connect.UnaryFunc) connect.UnaryFunc {
			return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
				rule := table[req.Spec().Procedure]
				if read, ok := req.Any().(interface{ GetOwnReaction() bool }); ok && read.GetOwnReaction() && rule != accessNobody {
					rule = accessUser
				}
				ctx, err := auth.admit(ctx, rule, req.Header())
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
			return auth.stream(ctx, table[conn.Spec().Procedure], conn, next)
		},
	}
}

// admit applies an access rule to a request, and returns a context with its caller.
func (a *authenticator) admit(ctx context.Context, rule access, header http.Header) (context.Context, error) {
	switch {
	case a.cfg.RefuseProxied && proxied(header):
		return nil, errProxied
	case rule == accessPublic:
		return ctx, nil
	case rule == accessNobody:
		return nil, errNobodyMay
	}
	who, err := a.caller(ctx, header)
	if err != nil {
		return nil, err
	}
	return withCaller(ctx, who), rule.allow(who, a.say)
}

// stream admits a stream, and checks its token again every second. So the stream ends when
// the token expires or its key is withdrawn.
func (a *authenticator) stream(ctx context.Context, rule access, conn connect.StreamingHandlerConn, next connect.StreamingHandlerFunc) error {
	token := http.Header{"Authorization": conn.RequestHeader().Values("Authorization")}
	if _, missing := bearer(token); rule == accessPublic && missing == nil { // the limit on streams then counts the user, not the address
		rule = accessCaller
	}
	ctx, err := a.admit(ctx, rule, conn.RequestHeader())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for rule != accessPublic && storage.Sleep(ctx, time.Second) {
			if _, err := a.caller(ctx, token); err != nil {
				cancel(err)
			}
		}
	}()
	err = next(ctx, conn)
	return cmp.Or(context.Cause(ctx), err)
}
