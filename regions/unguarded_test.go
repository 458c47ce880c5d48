//go:build unguarded

package regions

import (
	"testing"
)

// guarded is false while a test has switched off a guard (a safety check in the node) with [switchOff].
var guarded = true

// switchOff disables the given safety checks of package guard until the test has ended.
func switchOff(t *testing.T, guards ...*bool) {
	t.Helper()
	for _, g := range append(guards, &guarded) {
		*g = false
		t.Cleanup(func() { *g = true })
	}
}
