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
	first := must(a.Identify(t.Context(), bearer(must(a.IssueVisitorToken("")))))
	second := must(a.Identify(t.Context(), bearer(must(a.IssueVisitorToken("")))))
	require.True(t, first.IsVisitor())
	require.NotEqual(t, first.User, second.User)
	require.Zero(t, a.cache.EstimatedSize(), "visitors take no room in the token cache")
}

// R61: the site's own API may share the secret with Likewise. If the secret signed visitors' tokens, which any browser
// can get, that API would accept them as logins.
func TestVisitorTokenIsNotSignedWithTheSecret(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Visitors: true})
	_, err := jwt.Parse(must(a.IssueVisitorToken("")), func(*jwt.Token) (any, error) { return testSecret, nil })
	require.ErrorIs(t, err, jwt.ErrTokenSignatureInvalid)

	user := must(a.Identify(t.Context(), bearer(userToken(t, "visitor:ann"))))
	require.False(t, user.IsVisitor(), "the key marks a visitor, not the name")
}

// R61
func TestVisitorTokenIsRefusedWhileVisitorsAreOff(t *testing.T) {
	t.Parallel()
	token := must(newAuthenticator(t, Config{Secret: testSecret, Visitors: true}).IssueVisitorToken(""))
	requireRejected(t, errVisitorsOff, newAuthenticator(t, Config{Secret: testSecret}), token)
}

// R2
func TestSecondSecretVerifiesButNeverSigns(t *testing.T) {
	t.Parallel()
	newSecret := []byte("the next secret, also of at least 32 bytes")
	before := newAuthenticator(t, Config{Secret: testSecret, Visitors: true})
	during := newAuthenticator(t, Config{Secret: newSecret, SecondSecret: testSecret, Visitors: true})
	after := newAuthenticator(t, Config{Secret: newSecret, Visitors: true})
	require.True(t, during.accepts(t, userToken(t, "alice")))
	requireRejected(t, errBadSignature, after, userToken(t, "alice"))
	requireRejected(t, errBadSignature, before, must(during.IssueVisitorToken("")))

	requireRejected(t, errBadSignature, during, must(before.signVisitorToken("alice")))

	old := must(before.IssueVisitorToken(""))
	renewed, err := during.RenewVisitorToken(t.Context(), bearer(old))
	require.NoError(t, err)
	require.Equal(t, must(before.Identify(t.Context(), bearer(old))), must(after.Identify(t.Context(), bearer(renewed))))
	requireRejected(t, errBadSignature, after, old)
}

// R2
func TestSecondSecretIsNoEmptyKeyWhenUnset(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Visitors: true})
	for _, key := range [][]byte{{}, visitorKey(nil)} {
		requireRejected(t, errBadSignature, a, signer{jwt.SigningMethodHS256, key}.sign(t, hs256Header, aliceClaims()))
	}
}

// R2: renewal returns a token that is valid for a year. If renewal accepted a logged-in user's short-lived token, that
// user could extend the login to a year.
func TestRenewVisitorTokenRefusesOtherTokens(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Visitors: true})
	for token, want := range map[string]error{
		userToken(t, "visitor:ann"):            errNeedsVisitor,
		testSigners().otherSecret.issue(t, ""): errBadSignature,
	} {
		_, err := a.RenewVisitorToken(t.Context(), bearer(token))
		require.Equal(t, want, err)
	}
}

// R61: the button drops a token that a node refuses, and the visitor can then like every video again. So the settings
// for a login service must not apply to visitors' tokens.
func TestVisitorKeepsTheIDWhenLoginSettingsChange(t *testing.T) {
	t.Parallel()
	before := newAuthenticator(t, Config{Secret: testSecret, Visitors: true})
	token := must(before.IssueVisitorToken(""))
	want := must(before.Identify(t.Context(), bearer(token)))
	for name, cfg := range map[string]Config{
		"issuer":     {Issuer: "login"},
		"audience":   {Audience: []string{"likes"}},
		"user claim": {UserClaim: "oid"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg.Secret, cfg.Visitors = testSecret, true
			got, err := newAuthenticator(t, cfg).Identify(t.Context(), bearer(token))
			require.NoError(t, err)
			require.Equal(t, want, got)
		})
	}
}

// R61
func TestVisitorTokenGrantsNoScopeAndExpires(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Visitors: true})
	admin := must(IssueToken(visitorKey(testSecret), Claims{Subject: "visitor:ann", Scopes: []string{ScopeAdmin}}, time.Hour))
	require.Empty(t, must(a.Identify(t.Context(), bearer(admin))).Scopes)

	expired := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "visitor:ann", "exp": 1})
	requireRejected(t, errExpired, a, must(expired.SignedString(visitorKey(testSecret))))
}
