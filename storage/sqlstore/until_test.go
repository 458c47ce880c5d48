package sqlstore_test

import (
	"testing"
	"time"
)

// pollTimeout limits the wait for a condition. It is long enough for a heavily loaded machine.
const pollTimeout = 30 * time.Second

// until polls condition until it returns true. It calls condition in the test's goroutine,
// so condition may fail the test.
func until(t *testing.T, condition func() bool, format string, args ...any) {
	t.Helper()
	timeout := time.After(pollTimeout)
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for !condition() {
		select {
		case <-ticker.C:
		case <-timeout:
			t.Fatalf("not within %s: "+format, append([]any{pollTimeout}, args...)...)
		}
	}
}
