//go:build faults

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
)

// R2
func TestIssuerAndAudienceApplyToEveryKeySource(t *testing.T) {
	t.Parallel()
	login := newIssuer(t, newFixtures(t))
	strict := startWithOwnSecret(t, "--jwks-file", login.file, "--jwt-issuer", "ours", "--jwt-audience", "likewise")
	lax := startWithOwnSecret(t, "--jwks-file", login.file, "--jwt-issuer", "any", "--jwt-audience", "any")
	overEachProtocol(t, func(t *testing.T, c *apiClient) {
		for _, sign := range []func(*testing.T, jwt.MapClaims) string{login.token, signWithOwnSecret} {
			admin := func(issuer, audience string) *apiClient {
				return c.as(sign(t, jwt.MapClaims{"sub": "ops", "iss": issuer, "aud": audience, "scope": auth.ScopeAdmin}))
			}
			require.NoError(t, admin("ours", "likewise").activate(strict))
			require.ErrorContains(t, admin("theirs", "likewise").activate(strict), "unauthenticated: the token is from another issuer")
			require.ErrorContains(t, admin("ours", "shop").activate(strict), "unauthenticated: the token is for another service")
			require.NoError(t, admin("theirs", "shop").like(lax))
		}
	})
}

// R2
func TestAdministrationNeedsSubjectAndLogsIt(t *testing.T) {
	noDemo(t)
	t.Setenv("LIKEWISE_JWT_SECRET", ownSecret)
	n := startWithOwnSecret(t)
	status, _, stderr := invoke(t, "token", "--scope", auth.ScopeAdmin)
	require.Equal(t, cli.StatusUsage, status)
	require.Contains(t, stderr, "--user: is missing")
	overEachProtocol(t, func(t *testing.T, c *apiClient) {
		unnamed := signWithOwnSecret(t, jwt.MapClaims{"scope": auth.ScopeAdmin})
		require.ErrorContains(t, c.as(unnamed).activate(n), "permission_denied: this call needs a token with the claim 'sub'")
		require.NoError(t, c.as(runToken(t, "--user", "ops/"+c.name, "--scope", auth.ScopeAdmin)).activate(n))
		require.Regexp(t, `"logger":"audit".*"node":"eu-1".*"subject":"ops/`+c.name+`"`, n.log.String())
	})
}

// R2
func TestUserClaimNamesTheUser(t *testing.T) {
	t.Parallel()
	n := startWithOwnSecret(t, "--jwt-user-claim", "oid")
	overEachProtocol(t, func(t *testing.T, c *apiClient) {
		require.NoError(t, c.as(signWithOwnSecret(t, jwt.MapClaims{"sub": "bob", "oid": "a/b"})).like(n))
		for user, want := range map[string]likewisev1.Reaction{"a/b": likewisev1.Reaction_LIKE, "bob": likewisev1.Reaction_NONE} {
			require.Equal(t, want, c.as(runToken(t, "--user", user, "--jwt-user-claim", "oid", "--jwt-secret", ownSecret)).reaction(n))
		}
		for _, claims := range []jwt.MapClaims{{"sub": "bob"}, {"sub": "bob", "oid": 7}, {"oid": strings.Repeat("a", 256)}} {
			require.ErrorContains(t, c.as(signWithOwnSecret(t, claims)).like(n), "unauthenticated: the token names no user: its claim 'oid'")
		}
	})
}

// R2
func TestDevSecretRefusesProxiedCalls(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	byFlag, byValue := startNode(t, f.singleNode(f.database(t, ""))), startWithOwnSecret(t, "--jwt-secret", cli.DevSecret)
	own := startWithOwnSecret(t)
	require.Contains(t, byValue.log.String(), "the development secret is publicly known")
	token := runToken(t, "--dev-secret", "--user", "alice", "--scope", auth.ScopeAdmin)
	overEachProtocol(t, func(t *testing.T, c *apiClient) {
		for name, value := range map[string]string{"Forwarded": "for=192.0.2.1", "X-Forwarded-For": "192.0.2.1", "Via": ""} {
			for _, n := range []*running{byFlag, byValue} {
				require.NoError(t, c.as(token).like(n))
				c.header.Set(name, value)
				require.ErrorContains(t, c.like(n), "permission_denied: this node uses the development secret", name)
				require.ErrorContains(t, c.activate(n), "permission_denied: this node uses the development secret", name)
			}
			c.as(signWithOwnSecret(t, jwt.MapClaims{"sub": "alice"})).header.Set(name, value)
			require.NoError(t, c.like(own))
		}
	})
}

// R2
func TestLongTokenIsAcceptedUpToHeaderLimit(t *testing.T) {
	t.Parallel()
	n := startWithOwnSecret(t)
	overEachProtocol(t, func(t *testing.T, c *apiClient) {
		// A group adds 52 bytes to the token.
		for count, fits := range map[int]bool{300: true, 615: true, 630: false, 1200: false} {
			groups := make([]string, count)
			for i := range groups {
				groups[i] = fmt.Sprintf("%08x-7c1d-4e5f-9a2b-3c4d5e6f7a8b", i)
			}
			err := c.as(signWithOwnSecret(t, jwt.MapClaims{"sub": "alice", "groups": groups})).like(n)
			if fits {
				require.NoError(t, err, "%d groups", count)
			} else {
				require.ErrorContains(t, err, "invalid_argument: the URL and headers exceed 32768 bytes", "%d groups", count)
			}
		}
	})
}

// startWithOwnSecret runs a node alone, with ownSecret and more flags.
func startWithOwnSecret(t *testing.T, more ...string) *running {
	t.Helper()
	f := newFixtures(t)
	return startNode(t, append(f.singleNode(f.database(t, ""), "--dev-secret=false", "--jwt-secret", ownSecret), more...))
}

func signWithOwnSecret(t *testing.T, claims jwt.MapClaims) string {
	t.Helper()
	claims["exp"] = time.Now().Add(time.Hour).Unix()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(ownSecret))
	require.NoError(t, err)
	return token
}

// runToken returns the output of "likewise token".
func runToken(t *testing.T, args ...string) string {
	t.Helper()
	status, stdout, stderr := invoke(t, append([]string{"token"}, args...)...)
	require.Equal(t, cli.StatusOK, status, stderr)
	return strings.TrimSpace(stdout)
}
