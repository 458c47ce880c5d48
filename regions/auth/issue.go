package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"likewise/storage"
)

// Claims are the contents of a token that IssueToken signs.
type Claims struct {
	// Subject is the user's id: 1 to 255 bytes of UTF-8. Only a token that has scopes, none of them ScopeAdmin, may
	// have an empty Subject.
	Subject string
	// UserClaim is the name of an additional claim that gets the value of Subject. Set it if the nodes read the user's
	// id from a claim other than "sub": see Config.UserClaim.
	UserClaim string
	// Scopes are the token's permissions, such as ScopeAdmin.
	Scopes []string
	// Issuer and Audience become the claims "iss" and "aud". They are omitted if empty.
	Issuer   string
	Audience []string
}

// IssueToken signs a token with secret, by HS256. The token expires after ttl, rounded up to a whole second.
// IssueToken fails if no node would accept the token, for example if secret has fewer than 32 bytes.
func IssueToken(secret []byte, claims Claims, ttl time.Duration) (string, error) {
	if err := checkIssuable(secret, claims, ttl); err != nil {
		return "", fmt.Errorf("issue a token: %w", err)
	}

	now := time.Now()
	fields := jwt.MapClaims{"iat": now.Unix(), "exp": now.Add(ttl + time.Second - time.Nanosecond).Unix()}
	for name, value := range map[string]string{"sub": claims.Subject, "iss": claims.Issuer, "scope": strings.Join(claims.Scopes, " ")} {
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

	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, fields).SignedString(secret)
	if err != nil {
		return "", fmt.Errorf("issue a token: %w", err)
	}
	return token, nil
}

func checkIssuable(secret []byte, claims Claims, ttl time.Duration) error {
	var errs []error
	if len(secret) < minSecretBytes {
		errs = append(errs, fmt.Errorf("the secret has %d bytes, want at least %d", len(secret), minSecretBytes))
	}

	needsSubject := len(claims.Scopes) == 0 || slices.Contains(claims.Scopes, ScopeAdmin)
	if _, ok := storage.EncodeUserID(claims.Subject); !ok && (claims.Subject != "" || needsSubject) {
		errs = append(errs, fmt.Errorf("want a user of %s, have %d bytes", storage.UserIDRule, len(claims.Subject)))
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

// validScope reports whether s is a scope-token as defined in RFC 6749, section 3.3.
func validScope(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\\' })
}
