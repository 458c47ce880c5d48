//go:build faults

package commands

import (
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/apiclient"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage/storagetest"
)

// R2: the package auth tests the rules for tokens. This test proves that the flags select these rules.
func TestTokenFlagsReachTheNode(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	login := newIssuer(t, f)
	start := func(flags ...string) *running {
		return startNode(t, append(singleNode(storagetest.EmptyURL(t), "--dev-secret=false"), flags...))
	}
	strict := start("--jwks-file", login.file, "--jwt-issuer", "ours", "--jwt-audience", "likewise", "--jwt-user-claim", "oid")
	lax := start("--jwks-file", login.file, "--jwt-issuer", "any", "--jwt-audience", "any")

	client := apiclient.REST(t)
	readThroughProxy := func(n *running, token string) error {
		req := apiclient.NewRequest(token, &likewisev1.GetReactionRequest{VideoId: "cat"}).WithHeader("Via", "1.1 proxy")
		_, err := client.Send(t.Context(), apiclient.At(n.addr), req)
		return err
	}

	require.NoError(t, readThroughProxy(strict, login.token(t, jwt.MapClaims{"oid": "ann", "iss": "ours", "aud": "likewise"})))
	for want, claims := range map[string]jwt.MapClaims{
		"from another issuer": {"sub": "ann", "oid": "ann", "iss": "theirs", "aud": "likewise"},
		"for another service": {"sub": "ann", "oid": "ann", "iss": "ours", "aud": "shop"},
		"its claim 'oid'":     {"sub": "ann", "iss": "ours", "aud": "likewise"},
	} {
		require.ErrorContains(t, readThroughProxy(strict, login.token(t, claims)), want)
		require.NoError(t, readThroughProxy(lax, login.token(t, claims)))
	}

	token := devToken("ann")
	for _, flag := range []string{"--dev-secret", "--jwt-secret=" + devSecret} {
		require.ErrorContains(t, readThroughProxy(start(flag), token), "permission_denied: this node uses the development secret")
	}
}
