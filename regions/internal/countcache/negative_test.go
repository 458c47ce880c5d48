//go:build unguarded

package countcache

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
		"rev":        {&guard.Rev, TestEntryKeepsHighestRev},
		"rev, model": {&guard.Rev, TestEntryModelWithOldLoadAfterPush},
		"pushes":     {&guard.Pushes, TestEntryKeepsShardThatLoadMayHaveMissed},
		"newest":     {&guard.Newest, TestEntryIgnoresTimesAndStateOfOlderLoad},
		"removals":   {&guard.Removals, TestEntryDoesNotRestoreDeletedShard},
	} {
		t.Run(name, func(t *testing.T) {
			*tc.guard, guarded = false, false
			t.Cleanup(func() { *tc.guard, guarded = true, true })
			t.Run("off", tc.test)
		})
	}
}
