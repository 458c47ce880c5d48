//go:build unguarded

package peer

import (
	"testing"

	"likewise/regions/internal/guard"
)

// TestWithoutGuards proves that each safety check (guard) is needed. It switches one guard off, and runs a
// test that depends on the guard. That test must then observe the wrong behavior that the guard normally
// prevents.
func TestWithoutGuards(t *testing.T) {
	for name, tc := range map[string]struct {
		guard *bool
		test  func(*testing.T)
	}{
		"rejection after a lost reply": {&guard.Doubt, TestSetReportsUnknownOutcomeIfRetryAfterLostReplyIsRejected},
		"lost reply without a key":     {&guard.RepeatKey, TestSetWithoutKeyIsNotRetriedAfterLostReply},
		"another primary":              {&guard.SamePrimary, TestPeersRefuseCallsOfNodeWithAnotherPrimary},
		"broken connection":            {&guard.RepeatKey, TestSetIsNotResentAfterConnectionBreaks},
	} {
		t.Run(name, func(t *testing.T) {
			*tc.guard, guarded = false, false
			t.Cleanup(func() { *tc.guard, guarded = true, true })
			t.Run("off", tc.test)
		})
	}
}
