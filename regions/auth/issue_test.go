package auth

import (
	"testing"
	"testing/synctest"
	"time"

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
func TestIssueVisitorTokenIsLimitedPerNetwork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newAuthenticator(t, Config{Secret: testSecret, Issuer: "site", Audience: []string{"likes"}, UserClaim: "oid"})
		newVisitor := func(network string) Caller {
			token, err := a.IssueVisitorToken(network)
			require.NoError(t, err)
			caller, err := a.Identify(t.Context(), bearer(token))
			require.NoError(t, err)
			require.True(t, caller.IsVisitor())
			return caller
		}
		users := map[string]bool{}
		for range visitorBurst {
			users[string(newVisitor("192.0.2.0/24").User)] = true
		}
		require.Len(t, users, visitorBurst, "each visitor has its own user id")
		_, err := a.IssueVisitorToken("192.0.2.0/24")
		require.ErrorIs(t, err, ErrTooManyVisitors)
		newVisitor("198.51.100.0/24")
		sleep(visitorInterval + time.Second)
		newVisitor("192.0.2.0/24")
	})
}
