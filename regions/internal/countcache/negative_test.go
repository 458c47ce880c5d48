//go:build unguarded

package countcache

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
		"rev":        {&guard.Rev, TestEntryKeepsHighestRev},
		"rev, model": {&guard.Rev, TestEntryModelKeepsWrittenShardWhenOlderLoadFinishesLater},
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
