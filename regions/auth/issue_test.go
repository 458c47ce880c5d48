package auth

import (
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
)

func TestIssueTokenRejectsInvalidInput(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		secret []byte
		claims Claims
		ttl    time.Duration
	}{
		"short secret":            {testSecret[:31], Claims{Subject: "alice"}, time.Hour},
		"invalid user":            {testSecret, Claims{Subject: "\xff"}, time.Hour},
		"invalid user with scope": {testSecret, Claims{Subject: "\xff", Scopes: []string{ScopeAdmin}}, time.Hour},
		"no user":                 {testSecret, Claims{}, time.Hour},
		"admin without user":      {testSecret, Claims{Scopes: []string{ScopeAdmin}}, time.Hour},
		"space in scope":          {testSecret, Claims{Subject: "alice", Scopes: []string{"a b"}}, time.Hour},
		"empty scope":             {testSecret, Claims{Subject: "alice", Scopes: []string{""}}, time.Hour},
		"zero lifetime":           {testSecret, Claims{Subject: "alice"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := IssueToken(c.secret, c.claims, c.ttl)
			require.ErrorContains(t, err, "issue a token: ")
		})
	}
}

func TestIssueTokenRoundTrip(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Issuer: "us", Audience: []string{"likes"}})
	token, err := IssueToken(testSecret, Claims{
		Subject: "alice", Scopes: []string{ScopeService, ScopeAdmin}, Issuer: "us", Audience: []string{"likes", "more"},
	}, time.Millisecond)
	require.NoError(t, err)
	caller, err := a.Identify(t.Context(), bearer(token))
	require.NoError(t, err)
	require.Equal(t, Caller{Subject: "alice", User: "alice", Scopes: []string{ScopeService, ScopeAdmin}}, caller)
}

// R61
func TestIssueVisitorTokenNamesANewVisitor(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Visitors: true, Issuer: "site", Audience: []string{"likes"}, UserClaim: "oid"})
	first := must(a.Identify(t.Context(), bearer(must(a.IssueVisitorToken()))))
	second := must(a.Identify(t.Context(), bearer(must(a.IssueVisitorToken()))))
	require.True(t, first.IsVisitor())
	require.NotEqual(t, first.User, second.User)
}

// R61: the site's own API may verify its tokens with the same secret.
func TestVisitorTokenIsNotSignedWithTheSecret(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Visitors: true})
	_, err := jwt.Parse(must(a.IssueVisitorToken()), func(*jwt.Token) (any, error) { return testSecret, nil })
	require.ErrorIs(t, err, jwt.ErrTokenSignatureInvalid)

	user := must(a.Identify(t.Context(), bearer(userToken(t, visitorPrefix+"ann"))))
	require.False(t, user.IsVisitor(), "the key marks a visitor, not the name")
}

// R61
func TestVisitorTokenIsRefusedWhileVisitorsAreOff(t *testing.T) {
	t.Parallel()
	token := must(newAuthenticator(t, Config{Secret: testSecret, Visitors: true}).IssueVisitorToken())
	requireRejected(t, errVisitorsOff, newAuthenticator(t, Config{Secret: testSecret}), token)
}
