package regions

import (
	"context"
	"slices"

	"likewise/storage"
)

// maxID is the length of the longest video id or idempotency key.
const maxID = 128

// caller is who calls, as the verified token says.
type caller struct {
	subject string         // the claim 'sub'
	user    storage.UserID // from AuthConfig.UserClaim; empty if that claim is missing or invalid
	scopes  []string
}

func (c caller) has(scope string) bool { return slices.Contains(c.scopes, scope) }

type callerKey struct{}

// withCaller is called by the auth interceptor and by nobody else: it is the
// only way by which a user gets into a call.
func withCaller(ctx context.Context, who caller) context.Context {
	return context.WithValue(ctx, callerKey{}, who)
}

// callerFrom returns who calls; nobody, if the call is public.
func callerFrom(ctx context.Context) (caller, bool) {
	who, ok := ctx.Value(callerKey{}).(caller)
	return who, ok
}

// userFrom returns the user who calls.
func userFrom(ctx context.Context) (storage.UserID, error) {
	who, _ := callerFrom(ctx)
	if who.user == "" {
		return "", errNoToken
	}
	return who.user, nil
}
