package auth

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"likewise/regions/internal/guard"
)

// Scopes that a token may carry in its claim "scope" or "scp".
const (
	// ScopeAdmin permits the calls of AdminService.
	ScopeAdmin = "likewise:admin"
	// ScopeChanges permits the calls of ChangeService, which reveal every user's reactions. ScopeAdmin does not include it.
	ScopeChanges = "likewise:changes"
	// ScopeService marks the token of a backend program, which acts for no user. The program may read counts even if
	// they are not public, and its reads are not rate-limited.
	ScopeService = "likewise:service"
)

// Access is the level of authorization that a procedure requires.
type Access int

// The access levels. The zero value rejects all callers, so forgetting a procedure's level never makes the
// procedure public.
const (
	AccessNone          Access = iota
	AccessPublic               // needs no token
	AccessUserOrService        // needs a token that names a user, or that has ScopeService or ScopeAdmin
	AccessUser                 // needs a token that names a user
	AccessAdmin                // needs a token with ScopeAdmin and the claim "sub"
	AccessChanges              // needs a token with ScopeChanges
)

// streamCheckInterval is how often the token of an open stream is verified again.
const streamCheckInterval = time.Second

// Authorize checks that a request's bearer token meets an access level, and returns a context
// that holds the Caller. For AccessPublic it ignores the token, and the context holds no Caller.
//
// Authorize rejects a request with an *UnauthenticatedError or a *PermissionDeniedError. If the token names an unknown
// signing key, Authorize may block while the keys are reloaded: see Identify.
func (a *Authenticator) Authorize(ctx context.Context, access Access, header http.Header) (context.Context, error) {
	switch {
	case guard.Proxied && a.cfg.RefuseProxied && hasProxyHeader(header):
		return nil, errProxied
	case access == AccessPublic:
		return ctx, nil
	case access == AccessNone:
		return nil, errClosed
	}

	caller, err := a.Identify(ctx, header)
	if err != nil {
		return nil, err
	}

	if err := a.checkAccess(access, caller); err != nil {
		return nil, err
	}
	return context.WithValue(ctx, callerKey{}, caller), nil
}

// AuthorizeStream authorizes a stream as Authorize does, and then calls serve. It verifies the token
// again every second. When the token expires or its key is revoked, AuthorizeStream cancels serve's
// context and returns the token's error.
//
// A public stream needs no token, but a token that the client does send must be valid. The reason is that the node
// counts the stream against the stream limit of the token's user.
func (a *Authenticator) AuthorizeStream(ctx context.Context, access Access, header http.Header, serve func(context.Context) error) error {
	credentials := http.Header{"Authorization": header.Values("Authorization")} // a copy for the later checks
	if HasToken(credentials) && access == AccessPublic {
		access = AccessUserOrService
	}

	ctx, err := a.Authorize(ctx, access, header)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if access != AccessPublic {
		a.scheduleTokenCheck(ctx, credentials, cancel)
	}

	err = serve(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

// scheduleTokenCheck verifies a stream's token at each interval until ctx ends, and calls cancel if the token fails.
// It uses timers, because a waiting goroutine would keep a stack for each stream.
func (a *Authenticator) scheduleTokenCheck(ctx context.Context, credentials http.Header, cancel context.CancelCauseFunc) {
	interval, release := context.WithTimeout(ctx, streamCheckInterval)
	context.AfterFunc(interval, func() {
		release()
		if ctx.Err() != nil {
			return
		}

		if _, err := a.Identify(ctx, credentials); err != nil {
			cancel(err)
			return
		}
		a.scheduleTokenCheck(ctx, credentials, cancel)
	})
}

// checkAccess returns an error if a caller with a valid token does not meet an access level.
func (a *Authenticator) checkAccess(access Access, caller Caller) error {
	switch access {
	case AccessUserOrService:
		if caller.User == "" && !caller.HasScope(ScopeService) && !caller.HasScope(ScopeAdmin) {
			return errNeedsUserOrScope
		}
	case AccessUser:
		if caller.User == "" {
			return a.errs.noUser
		}
	case AccessAdmin:
		if !caller.HasScope(ScopeAdmin) {
			return errNeedsAdmin
		}
		if guard.AdminSubject && caller.Subject == "" {
			return errNeedsSubject
		}
	case AccessChanges:
		if !caller.HasScope(ScopeChanges) {
			return errNeedsChanges
		}
	default:
		return errClosed
	}
	return nil
}

// hasProxyHeader reports whether a request has a header that proxies add, even an empty one.
func hasProxyHeader(header http.Header) bool {
	return len(header["Forwarded"])+len(header["X-Forwarded-For"])+len(header["Via"]) > 0
}
