package auth

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// statusOf returns the HTTP status for an error of Authorize.
func statusOf(t *testing.T, err error) int {
	t.Helper()
	switch {
	case errors.As(err, new(*UnauthenticatedError)):
		return http.StatusUnauthorized
	case errors.As(err, new(*PermissionDeniedError)):
		return http.StatusForbidden
	default:
		require.NoError(t, err)
		return http.StatusOK
	}
}

// R2
func TestAuthorizeAppliesAccessLevel(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret})
	withClaims := func(claims string) http.Header { return bearer(hs256Token(t, `{"exp":9999999999,`+claims+`}`)) }
	for name, c := range map[string]struct {
		header                     http.Header
		userOrService, user, admin int // the status for each access level
	}{
		"no token":          {nil, 401, 401, 401},
		"invalid token":     {bearer("invalid"), 401, 401, 401},
		"expired admin":     {bearer(hs256Token(t, `{"exp":1,"sub":"alice","scope":"likewise:admin"}`)), 401, 401, 401},
		"user":              {withClaims(`"sub":"alice"`), 200, 200, 403},
		"unknown scope":     {withClaims(`"scope":"x"`), 403, 401, 403},
		"service":           {withClaims(`"scp":["likewise:service"]`), 200, 401, 403},
		"admin without sub": {withClaims(`"scope":"likewise:admin"`), 200, 401, 403},
		"user and service":  {withClaims(`"sub":"alice","scope":"likewise:service"`), 200, 200, 403},
		"user and admin":    {withClaims(`"sub":"alice","scope":"x likewise:admin"`), 200, 200, 200},
		"similar scopes":    {withClaims(`"sub":"alice","scope":"likewise:admin2 likewise:","scp":["likewise:admin x"]`), 200, 200, 403},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for access, want := range map[Access]int{AccessNone: 403, AccessPublic: 200, AccessUserOrService: c.userOrService, AccessUser: c.user, AccessAdmin: c.admin} {
				ctx, err := a.Authorize(t.Context(), access, c.header)
				require.Equal(t, want, statusOf(t, err), "access level %d", access)
				if err == nil {
					_, hasCaller := CallerFrom(ctx)
					require.Equal(t, access != AccessPublic, hasCaller, "access level %d", access)
				}

				if access == AccessPublic && c.header != nil {
					want = c.userOrService // a public stream checks a token that it receives
				}
				served := false
				err = a.AuthorizeStream(t.Context(), access, c.header, func(context.Context) error {
					served = true
					return nil
				})
				require.Equal(t, want, statusOf(t, err), "stream with access level %d", access)
				require.Equal(t, want == http.StatusOK, served)
			}
		})
	}
}

func TestAuthorizeErrorNamesMissingScope(t *testing.T) {
	t.Parallel()
	a, header := newAuthenticator(t, Config{Secret: testSecret}), bearer(hs256Token(t, `{"exp":9999999999}`))
	for access, scope := range map[Access]string{AccessAdmin: ScopeAdmin, AccessUserOrService: ScopeService} {
		_, err := a.Authorize(t.Context(), access, header)
		require.ErrorContains(t, err, scope)
	}
}

// R2
func TestAuthorizeRejectsAdminWithoutSubject(t *testing.T) {
	t.Parallel()
	token := hs256Token(t, `{"exp":9999999999,"scope":"likewise:admin"}`)
	_, err := newAuthenticator(t, Config{Secret: testSecret}).Authorize(t.Context(), AccessAdmin, bearer(token))
	requireGuard(t, errors.Is(err, errNeedsSubject), "an administrator's token without a subject is rejected")
}

// R2
func TestAuthorizeRejectsProxiedRequestIfConfigured(t *testing.T) {
	t.Parallel()
	for _, refuse := range []bool{false, true} {
		a := newAuthenticator(t, Config{Secret: testSecret, RefuseProxied: refuse})
		for _, name := range []string{"Forwarded", "X-Forwarded-For", "Via"} {
			_, err := a.Authorize(t.Context(), AccessPublic, http.Header{name: {""}})
			require.Equal(t, refuse, errors.Is(err, errProxied), name)
		}
	}
}

// serveUntilCanceled is a stream handler that blocks until its context ends.
func serveUntilCanceled(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// R2
func TestAuthorizeStreamEndsWhenTokenExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newAuthenticator(t, Config{Secret: testSecret})
		for _, access := range []Access{AccessPublic, AccessUser} {
			start := time.Now()
			require.Equal(t, errExpired, a.AuthorizeStream(t.Context(), access, bearer(userToken(t, "alice")), serveUntilCanceled))
			require.Equal(t, time.Hour+30*time.Second, time.Since(start), "the token's lifetime plus the default leeway")
		}
	})
}
