//go:build unguarded

package peer

import (
	"testing"

	"likewise/regions/internal/guard"
)

// TestNegativeControls switches each guard off and runs the guard's tests, which must see the promise broken.
func TestNegativeControls(t *testing.T) {
	for name, tc := range map[string]struct {
		guard *bool
		test  func(*testing.T)
	}{
		"rejection after a lost reply": {&guard.Doubt, TestSetRejectedAfterLostReplyIsUnknown},
		"lost reply without a key":     {&guard.RepeatKey, TestSetWithoutKeyIsNotRetriedAfterLostReply},
		"broken connection":            {&guard.RepeatKey, TestSetIsNotResentAfterConnectionBreaks},
	} {
		t.Run(name, func(t *testing.T) {
			*tc.guard, guarded = false, false
			t.Cleanup(func() { *tc.guard, guarded = true, true })
			t.Run("off", tc.test)
		})
	}
}
