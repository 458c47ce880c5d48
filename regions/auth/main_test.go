package auth

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// [guarded] is false while TestWithoutGuards has switched off a guard, which is one of the node's safety checks.
var guarded = true

// requireGuard asserts a condition that a guard (a safety check) ensures. While TestWithoutGuards has switched the
// guard off, requireGuard asserts the opposite: the condition must be false.
func requireGuard(t *testing.T, holds bool, promise string) {
	t.Helper()
	require.Equal(t, guarded, holds, promise)
}

// sleep advances the fake time of a synctest bubble, and waits until all other goroutines are blocked.
func sleep(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
