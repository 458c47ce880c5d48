// Package wait lets a test wait for an event that offers no channel, such as a row, a lock or a metric.
package wait

import (
	"testing"
	"time"
)

// Timeout is how long a test waits for an event before the test fails. Its only purpose is to end a test that hangs,
// so it is far longer than any correct step takes on a busy machine.
const Timeout = time.Minute

const pollInterval = 10 * time.Millisecond

// Until calls condition until it returns true, and fails the test after [Timeout].
// The event completes the sentence "waiting until …". Until calls condition in the
// test's goroutine, so condition may use require.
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
