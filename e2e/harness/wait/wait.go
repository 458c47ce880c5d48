// Package wait lets a test poll until a condition holds, for example until a row exists or a metric changes.
package wait

import (
	"testing"
	"time"
)

// Timeout is how long a test waits for an event before the test fails. Its only purpose is to end a test that hangs,
// so it is far longer than any correct step takes on a busy machine.
const Timeout = time.Minute

const pollInterval = 10 * time.Millisecond

// Until polls the function condition until it returns true, and fails the test after [Timeout]. The parameter event
// completes the failure message "timed out waiting until …". The function runs in the test's goroutine, so it can use
// testify's require package.
func Until(t testing.TB, event string, condition func() bool) {
	t.Helper()
	Within(t, Timeout, event, condition)
}

// Within is [Until] with a timeout longer than [Timeout], for soak tests whose steps take minutes.
func Within(t testing.TB, timeout time.Duration, event string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(timeout); !condition(); <-time.After(pollInterval) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %s waiting until %s", timeout, event)
		}
	}
}
