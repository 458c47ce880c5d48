package regions

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"likewise/storage"
)

// Claims are what a minted token says.
type Claims struct {
	// Subject is the token's user. It may be empty if there are Scopes
	// and none is ScopeAdmin.
	Subject string
	// UserClaim optionally names a second claim for Subject: see AuthConfig.UserClaim.
	UserClaim string
	// Scopes are what else its bearer may do, such as ScopeAdmin.
	Scopes []string
	// Issuer and Audience are what the nodes ask for, if they do.
	Issuer   string
	Audience []string
}

// MintToken returns a token that counts for as long as ttl at nodes that share
// the secret. It refuses what no node would accept.
func MintToken(secret []byte, claims Claims, ttl time.Duration) (string, error) {
	if err := mintable(secret, claims, ttl); err != nil {
		return "", fmt.Errorf("mint a token: %w", err)
	}
	now := time.Now()
	ends := now.Add(ttl + time.Second - time.Nanosecond) // rounded up to whole seconds
	fields := jwt.MapClaims{"iat": now.Unix(), "exp": ends.Unix()}
	for name, value := range map[string]string{
		"sub": claims.Subject, "iss": claims.Issuer, "scope": strings.Join(claims.Scopes, " "),
	} {
		if value != "" {
			fields[name] = value
		}
	}
	if claims.UserClaim != "" && claims.Subject != "" {
		fields[claims.UserClaim] = claims.Subject
	}
	if len(claims.Audience) > 0 {
		fields["aud"] = claims.Audience
	}
	signed, err := jwt.NewWithClaims(jwt.SigningMethodHS256, fields).SignedString(secret)
	if err != nil {
		return "", fmt.Errorf("mint a token: %w", err)
	}
	return signed, nil
}

func mintable(secret []byte, claims Claims, ttl time.Duration) error {
	var errs []error
	if len(secret) < minSecret {
		errs = append(errs, fmt.Errorf("the secret has %d bytes, want at least %d", len(secret), minSecret))
	}
	needsSubject := len(claims.Scopes) == 0 || slices.Contains(claims.Scopes, ScopeAdmin)
	if _, ok := storage.EncodeUserID(claims.Subject); !ok && (claims.Subject != "" || needsSubject) {
		errs = append(errs, fmt.Errorf("want a user of 1 to %d bytes of UTF-8, have %d bytes", storage.MaxSubject, len(claims.Subject)))
	}
	for _, scope := range claims.Scopes {
		if !validScope(scope) {
			errs = append(errs, fmt.Errorf("scope %q: want printable ASCII characters, without space, quote and backslash", scope))
		}
	}
	if ttl <= 0 {
		errs = append(errs, fmt.Errorf("lifetime %s: want more than 0", ttl))
	}
	return errors.Join(errs...)
}

// validScope is scope-token of RFC 6749, section 3.3.
func validScope(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\\' })
}
