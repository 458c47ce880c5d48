package auth

import (
	"context"
	"slices"

	"likewise/storage"
)

// Caller is the identity that a verified token states.
type Caller struct {
	// Subject is the claim "sub". It may be empty.
	Subject string
	// [User] is the user's id, encoded for storage. It comes from the claim that Config.UserClaim names. It is empty if
	// that claim is missing or is not a valid user id.
	User storage.UserID
	// Scopes holds the claims "scope" and "scp". Requests with the same token share the slice; do not modify it.
	Scopes []string

	visitor bool // the key for visitors' tokens has signed the token
}

// HasScope reports whether the caller's token carries a scope.
func (c Caller) HasScope(scope string) bool { return slices.Contains(c.Scopes, scope) }

// callerKey is the context key of the Caller. Only Authorize sets it, so no other
// package can make a request act for a user.
type callerKey struct{}

// CallerFrom returns the Caller that Authorize stored in ctx. It returns false for a public call.
func CallerFrom(ctx context.Context) (Caller, bool) {
	caller, ok := ctx.Value(callerKey{}).(Caller)
	return caller, ok
}

// UserFrom returns the user of the Caller in ctx. Without a user, it returns an *UnauthenticatedError.
func UserFrom(ctx context.Context) (storage.UserID, error) {
	caller, _ := CallerFrom(ctx)
	if caller.User == "" {
		return "", errNoToken
	}
	return caller.User, nil
}

// IsGuest reports whether the caller is a visitor or has no token. One person can act as any number of guests.
func (c Caller) IsGuest() bool { return c.visitor || c.User == "" && len(c.Scopes) == 0 }
