package cli

import (
	"cmp"
	"time"

	"likewise/regions/auth"
)

// DevSecret signs the tokens of the demo and of nodes that run with --dev-secret. It is public, so any client can
// act as any user of such a node.
const DevSecret = "likewise-development-secret-known-to-everybody"

// SigningFlags say how a command signs tokens. They read the same variables as serve.
type SigningFlags struct {
	JWTSecret    string   `name:"jwt-secret" env:"LIKEWISE_JWT_SECRET" placeholder:"SECRET" help:"Sign tokens with the nodes' secret. Without it, use the development secret. Prefer the variable: other users can read a command line."`
	JWTIssuer    string   `name:"jwt-issuer" env:"LIKEWISE_JWT_ISSUER" group:"Claims of signed tokens:" placeholder:"ISS" help:"Set the claim iss."`
	JWTAudience  []string `name:"jwt-audience" env:"LIKEWISE_JWT_AUDIENCE" group:"Claims of signed tokens:" placeholder:"AUD" help:"Set the claim aud."`
	JWTUserClaim string   `name:"jwt-user-claim" env:"LIKEWISE_JWT_USER_CLAIM" group:"Claims of signed tokens:" placeholder:"CLAIM" help:"Put the user's id into this claim too, besides sub."`
}

// Mint signs a token for a user, for scopes, or for both. The zero SigningFlags sign with [DevSecret].
func (f SigningFlags) Mint(user string, ttl time.Duration, scopes ...string) (string, error) {
	claims := auth.Claims{Subject: user, Scopes: scopes, Issuer: f.JWTIssuer, Audience: f.JWTAudience, UserClaim: f.JWTUserClaim}
	token, err := auth.IssueToken([]byte(cmp.Or(f.JWTSecret, DevSecret)), claims, ttl)
	return token, WithStatus(StatusUsage, err)
}
