//go:build unguarded

package regions

import (
	"testing"
)

// guarded is false while a negative control has guards off.
var guarded = true

// switchOff switches guards off until the test has ended.
func switchOff(t *testing.T, guards ...*bool) {
	t.Helper()
	for _, g := range append(guards, &guarded) {
		*g = false
		t.Cleanup(func() { *g = true })
	}
}
