package auth

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/maypok86/otter/v2"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/regions/internal/guard"
)

const (
	// maxCacheBytes limits the memory of the cache of verified tokens.
	maxCacheBytes = 16 << 20
	// cacheEntryBytes is the approximate size of a cache entry without its strings.
	cacheEntryBytes = 256
)

// Authenticator verifies bearer tokens and applies access levels. It is safe for concurrent use.
type Authenticator struct {
	cfg   Config
	errs  configuredErrors
	keys  *keyring
	cache *otter.Cache[tokenHash, verifiedToken]
}

// tokenHash is the cache key of a token. With a hash as the key, a long token takes
// no more memory than a short token.
type tokenHash [sha256.Size]byte

func hashToken(token string) tokenHash { return sha256.Sum256([]byte(token)) }

// verifiedToken is the cached result of verifying a token. The result holds until the
// token expires or the key set changes.
type verifiedToken struct {
	caller  Caller
	expires time.Time
	keys    *keySet // the key set that verified the signature; nil if the secret verified it
}

// weighToken estimates the size of a cache entry in bytes.
func weighToken(_ tokenHash, token verifiedToken) uint32 {
	const stringHeader = 16
	size := cacheEntryBytes + len(token.caller.Subject) + len(token.caller.User)
	for _, scope := range token.caller.Scopes {
		size += stringHeader + len(scope)
	}
	return uint32(size) //nolint:gosec // the HTTP server limits the size of headers, and so of tokens
}

// New validates cfg and returns an Authenticator. It registers its metrics with reg, which may be nil.
// If cfg names a key set, call LoadKeys before the first request, and then Run.
func New(cfg Config, log *zap.Logger, reg prometheus.Registerer) (*Authenticator, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()

	cache, err := otter.New(&otter.Options[tokenHash, verifiedToken]{MaximumWeight: maxCacheBytes, Weigher: weighToken})
	if err != nil {
		return nil, fmt.Errorf("create the token cache: %w", err)
	}

	return &Authenticator{
		cfg:   cfg,
		errs:  newConfiguredErrors(cfg),
		keys:  newKeyring(cfg, log, reg),
		cache: cache,
	}, nil
}

// Identify verifies the bearer token in header and returns the token's Caller. It does not check permissions. A missing
// or invalid token gives an *UnauthenticatedError. A token that needs keys that the node cannot load gives
// ErrKeysUnavailable.
//
// If the token names an unknown key, Identify waits up to fetchTimeout for a reload of the
// key sets. If ctx ends during that wait, the error wraps ctx.Err().
func (a *Authenticator) Identify(ctx context.Context, header http.Header) (Caller, error) {
	token, err := bearerToken(header)
	if err != nil {
		return Caller{}, err
	}

	hash := hashToken(token)
	if cached, ok := a.cache.GetIfPresent(hash); ok && a.keysUnchanged(cached) {
		if a.expired(cached.expires, time.Now()) {
			return Caller{}, errExpired
		}
		return cached.caller, nil
	}

	verified, err := a.verify(ctx, token)
	if err != nil {
		return Caller{}, err
	}

	if !verified.caller.visitor { // visitors' tokens are cheap to verify, and must not evict the tokens of signed-in users
		a.cache.Set(hash, verified)
	}
	return verified.caller, nil
}

// keysUnchanged reports whether the secret or key set that verified a cached token is still in
// use. If not, the issuer may have revoked the token's key, so the token must be verified again.
func (a *Authenticator) keysUnchanged(cached verifiedToken) bool {
	return cached.keys == nil || cached.keys == a.keys.current.Load() || !guard.Withdrawal
}

// HasToken reports whether header has exactly one bearer token. It does not verify the token.
func HasToken(header http.Header) bool {
	_, err := bearerToken(header)
	return err == nil
}

// bearerToken returns the bearer token in the Authorization header. It fails if the header is missing or repeated.
func bearerToken(header http.Header) (string, error) {
	values := header.Values("Authorization")
	if len(values) > 1 {
		return "", errManyTokens
	}
	if len(values) == 0 {
		return "", errNoToken
	}

	scheme, token, _ := strings.Cut(values[0], " ")
	token = strings.Trim(token, " ")
	if !strings.EqualFold(scheme, "Bearer") || token == "" {
		return "", errNoToken
	}
	return token, nil
}

// verify checks a token's algorithm, signature and claims, in this order. The token's header is not
// trusted: it only selects among the configured algorithms and keys.
func (a *Authenticator) verify(ctx context.Context, token string) (verifiedToken, error) {
	signed, err := splitToken(token)
	if err != nil {
		return verifiedToken{}, err
	}

	method := jwt.GetSigningMethod(signed.header.algorithm)
	if method == nil || guard.Algorithms && !slices.Contains(a.cfg.Algorithms, signed.header.algorithm) {
		return verifiedToken{}, a.errs.algorithm
	}

	keys, visitor, err := a.verifySignature(ctx, method, signed)
	if err != nil {
		return verifiedToken{}, err
	}

	claims, err := parseClaims(signed.payload, a.cfg.UserClaim)
	if err != nil {
		return verifiedToken{}, err
	}

	if visitor {
		return a.verifyVisitor(claims)
	}
	if err := a.checkClaims(claims, time.Now()); err != nil {
		return verifiedToken{}, err
	}
	return verifiedToken{caller: claims.caller(), expires: claims.expires, keys: keys}, nil
}

// verifySignature checks a token's signature. The result [keys] is the key set that verified the token, or nil for an
// HMAC signature. The result [visitor] reports whether the token was issued to a browser without an account.
//
// Never check an HMAC signature against a public key: an attacker knows that key, and could sign tokens with it.
func (a *Authenticator) verifySignature(
	ctx context.Context, method jwt.SigningMethod, signed signedToken,
) (keys *keySet, visitor bool, err error) {
	if _, isHMAC := method.(*jwt.SigningMethodHMAC); isHMAC {
		visitor, err = a.verifyHMAC(method, signed)
		return nil, visitor, err
	}

	keys, err = a.keys.verify(ctx, method, signed)
	return keys, false, err
}

// verifyHMAC checks a signature against Config.Secret, Config.SecondSecret and the [visitorKey] of each. It returns
// true if a visitorKey matches, which means that the token belongs to a visitor: a browser without an account.
func (a *Authenticator) verifyHMAC(method jwt.SigningMethod, signed signedToken) (visitor bool, err error) {
	for _, secret := range [][]byte{a.cfg.Secret, a.cfg.SecondSecret} {
		if len(secret) == 0 {
			continue // not configured; any client could sign with an empty key
		}

		if method.Verify(signed.input, signed.signature, secret) == nil {
			return false, nil
		}

		if method.Verify(signed.input, signed.signature, visitorKey(secret)) == nil {
			if !a.cfg.Visitors {
				return false, errVisitorsOff
			}
			return true, nil
		}
	}
	return false, errBadSignature
}

// checkClaims checks a token's period of validity, its issuer and its audience.
func (a *Authenticator) checkClaims(c claims, now time.Time) error {
	switch {
	case a.expired(c.expires, now):
		return errExpired
	case now.Before(c.notBefore.Add(-a.cfg.Leeway)), now.Before(c.issuedAt.Add(-a.cfg.Leeway)):
		return errNotYetValid
	case a.cfg.Issuer != "" && c.issuer != a.cfg.Issuer:
		return a.errs.issuer
	case guard.Audience && len(a.cfg.Audience) > 0 && !containsAny(c.audience, a.cfg.Audience):
		return a.errs.audience
	default:
		return nil
	}
}

func (a *Authenticator) expired(expires, now time.Time) bool {
	return !now.Before(expires.Add(a.cfg.Leeway))
}

func containsAny(list, wanted []string) bool {
	return slices.ContainsFunc(wanted, func(name string) bool { return slices.Contains(list, name) })
}
