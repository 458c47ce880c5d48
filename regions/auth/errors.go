package auth

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"likewise/storage"
)

// UnauthenticatedError rejects a request whose token is missing or invalid.
// Message is safe to send to the client: it never quotes the token.
type UnauthenticatedError struct{ Message string }

func (e *UnauthenticatedError) Error() string { return e.Message }

// PermissionDeniedError rejects a request that the caller is not allowed to make.
// Message is safe to send to the client.
type PermissionDeniedError struct{ Message string }

func (e *PermissionDeniedError) Error() string { return e.Message }

// ErrKeysUnavailable means that a token may be valid, but the node cannot load the keys that could verify it.
// Its text is safe to send to the client.
var ErrKeysUnavailable = errors.New("this node cannot load the login service's keys, nothing was changed; retry with the same token")

// KeysError reports that Config.JWKSFile could not be loaded at startup.
type KeysError struct {
	Path  string
	Cause error
}

func (e *KeysError) Error() string {
	return fmt.Sprintf("--jwks-file: no keys from %s: %v; put the key set there, or name another file", e.Path, e.Cause)
}

// Unwrap returns the cause.
func (e *KeysError) Unwrap() error { return e.Cause }

func unauthenticated(message string) error  { return &UnauthenticatedError{Message: message} }
func permissionDenied(message string) error { return &PermissionDeniedError{Message: message} }

// Errors for a missing or invalid token.
var (
	errNoToken    = unauthenticated("no token: send the header 'Authorization: Bearer TOKEN'")
	errManyTokens = unauthenticated("several Authorization headers: send one")
	errMalformed  = unauthenticated("the token cannot be read: send a signed JWT, unchanged, as 'Authorization: Bearer TOKEN'")
	errDuplicate  = unauthenticated("the token has a duplicate header field or claim: each name must occur once")
	errCritical   = unauthenticated("the token's header has the field 'crit', but this service supports no extensions: " +
		"get a token without 'crit'")
	errType         = unauthenticated("the token is not an access token: its header field 'typ' must be JWT, at+jwt or absent")
	errBadSignature = unauthenticated("the token's signature is invalid: get a new token")
	errUnknownKey   = unauthenticated("the token's signature matches no key that its issuer publishes: " +
		"get a new token, or retry in a few seconds if the key is new")
	errExpired     = unauthenticated("the token is expired: get a new one")
	errNotYetValid = unauthenticated("the token is not valid yet: check the clock of its issuer")
	errNoExpiry    = unauthenticated("the token never expires: it needs the claim 'exp'")
	errBadTime     = unauthenticated("the token's claims 'exp', 'nbf' and 'iat' must be seconds since 1970, before the year 10000")
	errBadScopes   = unauthenticated("the token's claims 'scope' and 'scp' must be a string with spaces between scopes, " +
		"or an array of strings")
	errBadClaims = unauthenticated("the token's claims 'sub' and 'iss' must be strings, and 'aud' a string or an array of strings")
)

// Errors for a request that does not meet its access level, or that came through a proxy.
var (
	errClosed           = permissionDenied("no caller may use this procedure")
	errNeedsAdmin       = permissionDenied("this call needs the scope " + ScopeAdmin + ": get a token that has it in the claim 'scope'")
	errNeedsChanges     = permissionDenied("this call needs the scope " + ScopeChanges + ": get a token that has it in the claim 'scope'")
	errNeedsSubject     = permissionDenied("this call needs a token with the claim 'sub': the log must name the administrator")
	errNeedsUserOrScope = permissionDenied("this call needs a token that names a user, or one with the scope " +
		ScopeService + " or " + ScopeAdmin)
	errNeedsVisitor = permissionDenied("only a visitor's token can be renewed here: send no token to become a new visitor")
	errProxied      = permissionDenied("this node uses the development secret and refuses calls through a proxy: " +
		"call it directly, or start it with a secret or key set of your own")
)

// errVisitorsOff has status 403, because status 401 would make the button discard the token, and with it the visitor's id.
var errVisitorsOff = permissionDenied("the token belongs to a visitor, but visitors are off: log in, or start the node with --visitors")

// configuredErrors holds the errors for invalid tokens whose messages depend on Config, for example by
// naming the expected issuer.
type configuredErrors struct{ algorithm, issuer, audience, noUser error }

func newConfiguredErrors(cfg Config) configuredErrors {
	audience := make([]string, len(cfg.Audience))
	for i, name := range cfg.Audience {
		audience[i] = strconv.Quote(name)
	}

	return configuredErrors{
		algorithm: unauthenticated("the token must be signed by " + strings.Join(cfg.Algorithms, " or ") + ": get such a token from its issuer"),
		issuer:    unauthenticated(fmt.Sprintf("the token is from another issuer: its claim 'iss' must be %q", cfg.Issuer)),
		audience:  unauthenticated("the token is for another service: its claim 'aud' must hold " + strings.Join(audience, " or ")),
		noUser: unauthenticated(fmt.Sprintf("the token names no user: its claim '%s' must be a string of 1 to %d bytes",
			cfg.UserClaim, storage.MaxSubject)),
	}
}
