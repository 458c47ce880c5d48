//go:build unguarded

package auth

import (
	"testing"

	"likewise/regions/internal/guard"
)

// TestWithoutGuards shows that each guard (a safety check) is needed. It switches the guard off and runs the guard's
// test, which must then observe the violation that the guard normally prevents.
func TestWithoutGuards(t *testing.T) {
	for name, c := range map[string]struct {
		guard *bool
		test  func(*testing.T)
	}{
		"algorithms":    {&guard.Algorithms, TestIdentifyRejectsUnconfiguredAlgorithm},
		"key-algorithm": {&guard.KeyAlgorithm, TestKeySetRestrictsKeyToItsAlgorithm},
		"audience":      {&guard.Audience, TestIdentifyChecksAudience},
		"withdrawal":    {&guard.Withdrawal, TestKeyRefreshRevokesCachedToken},
		"admin-subject": {&guard.AdminSubject, TestAuthorizeRejectsAdminWithoutSubject},
	} {
		t.Run(name, func(t *testing.T) {
			*c.guard, guarded = false, false
			t.Cleanup(func() { *c.guard, guarded = true, true })
			t.Run("off", c.test) // a parallel subtest ends before its parent's cleanup
		})
	}
}
