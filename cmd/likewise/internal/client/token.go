package client

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions/auth"
)

// Token is the command "token".
type Token struct {
	User      string        `placeholder:"USER" help:"Issue the token to this user. Only the scopes likewise:changes and likewise:service need no user."`
	Scope     []string      `enum:"likewise:admin,likewise:changes,likewise:service" placeholder:"SCOPE" help:"Grant these scopes: ${enum}."`
	TTL       time.Duration `default:"24h" placeholder:"DURATION" help:"Let the token expire after this time."`
	DevSecret bool          `help:"Sign for nodes that run with --dev-secret. Not needed while a demo runs."`
	JSON      bool          `name:"json" help:"Print JSON."`
	cli.DataFlag
	cli.SigningFlags
}

// Help implements kong.HelpProvider.
func (*Token) Help() string {
	return `Sign with the secret in LIKEWISE_JWT_SECRET. Nodes that accept only a key set (JWKS) refuse such a token.

Example:
  TOKEN=$(likewise token --user alice)`
}

// Validate checks the flags. kong calls it.
func (c *Token) Validate() error {
	switch {
	case c.DevSecret && c.Data != "":
		return cli.FlagErrorf("data", "cannot be used with --dev-secret")
	case c.DevSecret && c.JWTSecret != "":
		return errors.New("--dev-secret and --jwt-secret (or LIKEWISE_JWT_SECRET) exclude each other")
	case c.TTL < time.Second:
		return cli.FlagErrorf("ttl", "want at least 1s, have %s", c.TTL)
	case c.User == "" && len(c.Scope) == 0:
		return cli.FlagErrorf("user", "is missing: name a user, or give --scope")
	case c.User == "" && slices.Contains(c.Scope, auth.ScopeAdmin):
		return cli.FlagErrorf("user", "is missing: a token with the scope %s must name the administrator", auth.ScopeAdmin)
	case slices.Contains([]string{"iss", "aud", "exp", "nbf", "iat", "scope", "scp"}, c.JWTUserClaim):
		return cli.FlagErrorf("jwt-user-claim", "%s does not identify a user: want a claim such as sub or oid", c.JWTUserClaim)
	default:
		return nil
	}
}

// Run prints a new token. It does not fall back to the development secret silently, because the token's user would
// notice a forgotten secret only when a node refuses the token.
func (c *Token) Run(std cli.Streams) error {
	_, running := cli.Running(c.Data)
	isDemo := running && c.Data == ""
	if c.JWTSecret == "" && !c.DevSecret && !isDemo {
		return cli.Usagef("the secret is missing: set LIKEWISE_JWT_SECRET, start a demo, or give --dev-secret")
	}

	token, err := c.Mint(c.User, c.TTL, c.Scope...)
	if err != nil {
		return err
	}

	if c.JSON {
		return cli.PrintJSON(std.Out, map[string]any{
			"token": token, "user": c.User, "scopes": append([]string{}, c.Scope...),
			"expires": time.Now().Add(c.TTL).UTC().Format(time.RFC3339),
		})
	}

	_, err = fmt.Fprintln(std.Out, token)
	return err
}
