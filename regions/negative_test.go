//go:build unguarded

package regions

import (
	"testing"

	"likewise/regions/internal/guard"
)

// TestWithoutGuards proves that the listed tests can detect a defect. It runs each test with one guard (a safety
// check in the node) switched off. The condition that the test passes to [requireGuard] must then be false.
func TestWithoutGuards(t *testing.T) {
	guarded = false
	defer func() { guarded = true }()

	for name, control := range map[string]struct {
		guard *bool
		test  func(*testing.T)
	}{
		"errors that grow with the request": {&guard.SmallErrors, TestErrorSizeIsIndependentOfRequestSize},
		"guests without a bound":            {&guard.SignedInShare, TestGuestsLeaveRoomForSignedInUser},
	} {
		t.Run(name, func(t *testing.T) {
			*control.guard = false
			t.Cleanup(func() { *control.guard = true })
			t.Run("is noticed", control.test) // a parallel subtest also ends before the cleanup restores the guard
		})
	}
}
