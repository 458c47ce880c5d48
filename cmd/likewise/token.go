package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"likewise/cmd/likewise/internal/demo"
	"likewise/regions/auth"
)

// devSecret signs the tokens of demos and of nodes that run with --dev-secret.
// It is public: whoever reads this can act as any user of such a node.
const devSecret = "likewise-development-secret-known-to-everybody"

// mint signs a token with the development secret. flag is where the user came
// from.
func mint(flag string, claims auth.Claims, ttl time.Duration) (string, error) {
	token, err := auth.IssueToken([]byte(devSecret), claims, ttl)
	if err != nil {
		return "", usage(wrongf(flag, "%w", err))
	}
	return token, nil
}

// mintUser signs a token that names a user and ends after ttl.
func mintUser(user string, ttl time.Duration) (string, error) {
	return mint("user", auth.Claims{Subject: user}, ttl)
}

type tokenCmd struct {
	User      string        `placeholder:"U" aliases:"as" help:"The user's id, as in the claim sub. Optional with a --scope other than likewise:admin."`
	Scope     []string      `placeholder:"S" help:"What else its bearer may do: likewise:admin, likewise:changes, likewise:service."`
	Issuer    string        `name:"jwt-issuer" placeholder:"ISS" help:"The claim iss, where the server asks for one."`
	Audience  []string      `name:"jwt-audience" placeholder:"AUD" help:"The claim aud, where the server asks for one."`
	UserClaim string        `name:"jwt-user-claim" placeholder:"CLAIM" help:"A second claim for --user, if the server reads the user from it."`
	TTL       time.Duration `default:"24h" help:"How long it is valid, as a duration such as 30m. Default ${default}."`
	JWTSecret string        `name:"jwt-secret" placeholder:"SECRET" help:"The server's secret. Give it in the environment: every user of the machine can read a command line."`
	DevSecret bool          `help:"The server runs with --dev-secret. Not needed while a demo runs."`
	JSON      bool          `name:"json" help:"Print JSON: the token, what it says, and when it ends."`
}

func (*tokenCmd) Help() string {
	return `Signs with the secret in LIKEWISE_JWT_SECRET. Without that variable it signs with the development secret, for a running demo or with --dev-secret. It cannot sign for a key set.

Examples:
  TOKEN=$(likewise token --user alice)
  LIKEWISE_JWT_SECRET=… likewise token --scope likewise:service --ttl 1h
  LIKEWISE_TOKEN=$(likewise token --user ops --scope likewise:admin --dev-secret) likewise video cat disabled --addr 127.0.0.1:8180`
}

var errNoSecret = errors.New("no secret to sign with: set LIKEWISE_JWT_SECRET, start a demo, or give --dev-secret for a server that runs with it")

// check implements checker. Minting once says what no server would take.
func (c *tokenCmd) check() error {
	if c.DevSecret && c.JWTSecret != "" {
		return twoSecrets()
	}
	var errs []error
	if c.TTL < time.Second {
		errs = append(errs, wrongf("ttl", "want at least 1s, have %s", c.TTL))
	}
	if c.User == "" && len(c.Scope) == 0 {
		errs = append(errs, disagreef([]string{"user", "scope"}, "is missing: say who the token speaks for, or what its bearer may do by --scope"))
	}
	if c.User == "" && slices.Contains(c.Scope, auth.ScopeAdmin) {
		errs = append(errs, wrongf("user", "is missing: a token with the scope %s must name the administrator", auth.ScopeAdmin))
	}
	if len(errs) == 0 {
		errs = append(errs, c.checkClaims())
	}
	return gather(append(errs, checkSecretLength(c.JWTSecret), checkUserClaim(c.UserClaim))...)
}

func (c *tokenCmd) checkClaims() error {
	var errs []error
	if c.User != "" {
		_, err := auth.IssueToken([]byte(devSecret), auth.Claims{Subject: c.User}, c.TTL)
		errs = append(errs, refused("user", err))
	}
	for _, scope := range c.Scope {
		if scope != auth.ScopeAdmin && scope != auth.ScopeChanges && scope != auth.ScopeService {
			errs = append(errs, wrongf("scope", "no node knows %q: want %s, %s or %s", scope, auth.ScopeAdmin, auth.ScopeChanges, auth.ScopeService))
		}
	}
	return gather(errs...)
}

func refused(flag string, err error) error {
	if err == nil {
		return nil
	}
	return wrongf(flag, "%w", err)
}

func (c *tokenCmd) Run(_ context.Context, std streams) error {
	if c.JWTSecret == "" && !c.DevSecret && !demoRuns() {
		return &statusError{statusNo, errNoSecret}
	}
	claims := auth.Claims{Subject: c.User, UserClaim: c.UserClaim, Scopes: c.Scope, Issuer: c.Issuer, Audience: c.Audience}
	token, err := auth.IssueToken([]byte(cmp.Or(c.JWTSecret, devSecret)), claims, c.TTL)
	if err != nil {
		return usage(err)
	}
	if c.JSON {
		return printJSON(std.out, map[string]any{
			"token": token, "user": c.User, "scopes": append([]string{}, c.Scope...), "ends": time.Now().Add(c.TTL).UTC().Format(time.RFC3339),
		})
	}
	fmt.Fprintln(std.out, token)
	return nil
}

func demoRuns() bool {
	_, err := demo.ReadState()
	return err == nil
}
