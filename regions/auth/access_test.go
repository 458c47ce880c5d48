package auth

import (
	"testing"
)

// R2
func TestAuthorizeRejectsAdminWithoutSubject(t *testing.T) {
	t.Parallel()
	token := hs256Token(t, `{"exp":9999999999,"scope":"likewise:admin"}`)
	_, err := newTestAuth(t, Config{Secret: testSecret}).Authorize(t.Context(), AccessAdmin, bearerOf(token))
	requireGuard(t, err != nil, "an administrator's token without a subject is rejected")
}
